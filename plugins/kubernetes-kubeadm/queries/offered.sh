#!/bin/sh
# offered
package='<ident>' version='<ident>'
[ $version != any ] || version='[0-9]+'
if command -v apt-cache >/dev/null; then
  apt-cache madison $package | awk '{ print $3 }'
else
  yum -q --cacheonly --disableexcludes=all --showduplicates list $package | tr -s ' ' '\n'
fi | grep -E "^([0-9]+:)?${version}[-.]" && exit
grep -rlsiE '^[^#]*(k8s|kube)' /etc/apt/sources.list /etc/apt/sources.list.d /etc/yum.repos.d | grep -v /arcus-
exit 1
