#!/bin/sh
# description
cd /var/lib/glusterd || exit 0
for info in vols/*/info; do
  [ ! -e "$info" ] || echo "volume $(sed -n 's/^version=//p' "$info") $(cat "${info%info}cksum") $info"
done
! grep -qsx 'nfs.disable=on' vols/*/info || echo unused-nfs
! grep -s '^nfs.disable=' vols/*/info | grep -qv '=on$' || echo used-nfs
packed=$(tar -xzOf arcus-description.tar.gz --wildcards 'vols/*/info' 2>/dev/null | sort)
[ -z "$packed" ] || [ "$packed" != "$(sort vols/*/info)" ] || echo packed
