#!/bin/bash
# Writes an archive with MinIO, a server for S3. Argument: ARCHIVE.
set -eu
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
CONDA
conda "$work/files" 'minio-server 2025.01.20.14.49.07 64ec235861580506d91aea596e7459afe2587322567246a35b247318606db43b'
tar --zstd -cf "$1" -C "$work/files/bin" minio
