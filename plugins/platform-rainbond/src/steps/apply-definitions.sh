#!/bin/sh
# Written by Arcus. Applies the custom resource definitions of Rainbond's chart. Argument: the kubeconfig.
set -eu
cd "$(dirname "$0")"
rm -rf unpacked
mkdir unpacked
tar xzf rainbond-chart.tgz -C unpacked
for folder in unpacked/*/crds; do
  [ -d "$folder" ] || continue
  kubectl --kubeconfig "$1" apply --server-side --force-conflicts --field-manager=arcus --recursive --filename "$folder"
done
rm -rf unpacked
cp rainbond-chart.tgz defined.tgz
