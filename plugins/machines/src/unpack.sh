#!/bin/sh
# Written by Arcus. `unpack ID` unpacks the pieces of a bundle. Its packages replace those of the last one. Images stay,
# because pods can still need them.
set -eu
umask 022
cd /var/lib/arcus-bundle
rm -rf new unpacked-*
mkdir new
for kind in packages images; do
  if [ -e "pieces-$1/$kind-0000" ]; then cat "pieces-$1/$kind"-* | tar -x -C new --no-same-owner --no-same-permissions; fi
done
if [ -d new/images ]; then
  mkdir -p images
  cp -rlf new/images/. images
fi
rm -rf apt.conf packages lists repositories
mv new/packages .
# apt or dnf has checked the signatures when it downloaded the packages, and Arcus has checked the digests since.
if [ -d packages/repodata ]; then
  mkdir new/repositories
  printf '%s\n' '[arcus-bundle]' 'name=The bundle' "baseurl=file://$PWD/packages" gpgcheck=0 metadata_expire=0 \
    module_hotfixes=1 >new/repositories/bundle.repo
  mv new/repositories .
else
  mkdir -p lists/partial
  echo "deb [trusted=yes] file:$PWD/packages ./" >sources.list
  printf '%s\n' "Dir::Etc::sourcelist \"$PWD/sources.list\";" 'Dir::Etc::sourceparts "-";' "Dir::State::lists \"$PWD/lists\";" \
    'Dir::Cache::pkgcache "";' 'Dir::Cache::srcpkgcache "";' >new/apt.conf
  apt-get -c new/apt.conf -q update
  mv new/apt.conf .
fi
sync -f .
touch "unpacked-$1"
rm -rf new pieces-*
