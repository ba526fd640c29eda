# shellcheck shell=bash disable=SC2154 # Part of a script that sets `work`. Installs packages of conda-forge.
python3 -m venv "$work/venv"
"$work/venv/bin/pip" install --quiet --disable-pip-version-check --only-binary :all: --require-hashes --requirement /dev/stdin << 'X'
py-rattler==0.28.0 --hash=sha256:4f4ab1d34d5394e7ce130a86e59009c95ace4f5757d9c3af04de1351bcea47eb
X
conda() { # folder, then "NAME VERSION SHA256" for each package
  "$work/venv/bin/python" - "$@" << 'X'
import asyncio, os, sys
from rattler import Gateway, MatchSpec, install

async def main(folder, *packages):
    packages = [package.split() for package in packages]
    specs = [MatchSpec(f"{name}=={version}[sha256={digest}]") for name, version, digest in packages]
    found = await Gateway(cache_dir=folder + ".cache").query(["conda-forge"], ["linux-64"], specs, recursive=False)
    records = [record for channel in found for record in channel]
    missing = {name for name, *_ in packages} - {record.name.normalized for record in records}
    if missing:
        sys.exit(f"conda-forge has no package with this version and checksum: {' '.join(sorted(missing))}")
    # This also compares each download with its checksum.
    await install(records, folder, cache_dir=folder + ".cache", show_progress=False)

asyncio.run(main(*sys.argv[1:]))
# Without the usual end of Python, during which threads of py-rattler can crash.
os._exit(0)
X
}
