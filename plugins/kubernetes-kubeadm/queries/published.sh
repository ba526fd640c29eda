#!/bin/sh
# published
way='<enum:direct|proxy>' proxy='<url>' url='<url>' keys='<ident>'
[ $way = direct ] || export http_proxy=$proxy https_proxy=$proxy
work=$(mktemp -d) && trap 'rm -r "$work"' EXIT && chmod 755 "$work" && cd "$work" || exit
if ! command -v apt-get >/dev/null; then
  printf '[public]\nname=public\nbaseurl=%s\ntimeout=20\nretries=1\nskip_if_unavailable=0\n' "$url" >public.repo
  yum -q -y --noplugins --setopt=reposdir="$work" --setopt=cachedir="$work" --showduplicates list available kubeadm >found || exit
  awk '{ print $2 }' found
  exit
fi
mkdir -p lists/partial none
[ -e /etc/ssl/certs/ca-certificates.crt ] && verify=true || verify=false
echo "#clear APT::Update;
Dir { Cache \"$work\"; State::lists \"$work/lists\"; State::status \"/dev/null\"; };
Dir::Etc { sourcelist \"$work/public.list\"; sourceparts \"$work/none\"; };
Acquire { Retries \"0\"; Languages \"none\"; http::Timeout \"15\"; https::Verify-Peer \"$verify\"; };" >settings
echo "deb [signed-by=$work/key.asc] $url /" >public.list
for folder in $(echo $keys | tr - ' '); do
  key=${url%/v1.*}/$folder/deb/Release.key
  rm -f key.asc
  if ! said=$(/usr/lib/apt/apt-helper -c settings download-file "$key" "$work/key.asc" 2>&1); then
    missed=$(echo "$said" | grep -m 1 '^E:')
    case $missed in *' 40'[34]' '*) continue ;; *) break ;; esac
  fi
  chmod 644 key.asc
  said=$(apt-get -q -c settings update 2>&1)
  apt-cache -c settings madison kubeadm | awk '{ print $3 }' | grep . && exit
  refused=$(echo "$said" | grep -m 1 '^[EW]:')
done
echo "${refused:-${missed:-it has no package kubeadm}}" >&2
exit 1
