#!/bin/sh
# Written by Arcus. Keeps the rules of the cluster in firewalld or ufw. It never reloads or stops the firewall, and it
# removes only rules that it has added.
# `firewall check` prints the differences, `firewall open` corrects them, and `firewall close` removes the rules.
set -euf
folder=/var/lib/arcus-machines
work=$(mktemp -d /run/arcus-firewall.XXXXXX)
trap 'rm -rf "$work"' EXIT

# A rule of firewalld is `LIFE ZONE KIND VALUE`. LIFE is `now` or `permanent`.
firewalld_cmd() {
  if [ "$1" = permanent ]; then shift && firewall-cmd --permanent "$@"; else shift && firewall-cmd "$@"; fi
}
# shellcheck disable=SC2089 # The quotes belong to the rule.
firewalld_wanted() {
  while read -r source protocol ports; do
    case $source in
      any) from='' ;;
      *:*) from=" family=\"ipv6\" source address=\"$source\"" ;;
      *) from=" family=\"ipv4\" source address=\"$source\"" ;;
    esac
    case $protocol in
      pods) rule="trusted source $source" ;;
      vrrp) rule="$zone rich-rule rule$from protocol value=\"112\" accept" ;;
      ipip) rule="$zone rich-rule rule$from protocol value=\"4\" accept" ;;
      *) rule="$zone rich-rule rule$from port port=\"$ports\" protocol=\"$protocol\" accept" ;;
    esac
    printf '%s %s\n' now "$rule" permanent "$rule"
  done
}
firewalld_present() {
  for life in now permanent; do
    firewalld_cmd $life --list-all-zones >"$work/zones"
    awk -v life=$life '/^[^ \t]/ { zone = $1 }
      $1 == "sources:" { for (i = 2; i <= NF; i++) print life, zone, "source", $i }
      $1 == "rule" { $1 = $1; print life, zone, "rich-rule", $0 }' "$work/zones"
  done
}
# firewalld_change add|remove FILE: one call for each zone and kind, because each takes a moment.
firewalld_change() {
  cut -d ' ' -f 1-3 "$2" | sort -u | while read -r life own kind; do
    sed -n "s/^$life $own $kind /--$1-$kind=/p" "$2" | (
      set --
      while IFS= read -r option; do set -- "$@" "$option"; done
      firewalld_cmd "$life" --zone="$own" "$@"
    )
  done
}

# A rule of ufw is its arguments, as `ufw show added` prints them.
ufw_wanted() {
  while read -r source protocol ports; do
    case $ports in *-?*) ports=${ports%-*}:${ports#*-} ;; esac
    case $source,$protocol in
      *,pods) printf '%s %s\n' 'allow from' "$source" 'route allow from' "$source" 'route allow to' "$source" ;;
      any,*) echo "allow $ports/$protocol" ;;
      *,tcp | *,udp) echo "allow from $source to any port $ports proto $protocol" ;;
      # Only new versions know VRRP, and none knows IPIP.
      *) case " $protocols " in
        *" $protocol "*) echo "allow from $source proto $protocol" ;;
        *) echo "allow from $source" ;;
      esac ;;
    esac
  done
}
ufw_present() {
  ufw show added >"$work/rules"
  sed -n "s/ comment '.*//; s/^ufw //p" "$work/rules"
}
ufw_change() {
  # shellcheck disable=SC2086,SC2090 # A rule has several words, and no quotes.
  while read -r rule; do
    case $1,$rule in
      add,*) ufw $rule comment arcus ;;
      remove,route*) ufw route delete ${rule#route } ;;
      *) ufw delete $rule ;;
    esac </dev/null
  done <"$2"
}

if systemctl --quiet is-active firewalld.service; then
  tool=firewalld
  # The zone of the interface that leads to the other nodes.
  other=$(awk '$1 != "any" && $2 != "pods" { print $1; exit }' $folder/rules)
  interface=$(ip route get "$other" 2>/dev/null | sed -n 's/.* dev \([^ ]*\).*/\1/p')
  zone=$(firewall-cmd --get-zone-of-interface="${interface:-lo}" 2>/dev/null) || zone=$(firewall-cmd --get-default-zone)
elif grep -qsx ENABLED=yes /etc/ufw/ufw.conf; then
  tool=ufw protocols=''
  if ufw --dry-run allow from 192.0.2.1 proto vrrp >/dev/null 2>&1; then protocols=vrrp; fi
else
  exit 0
fi
added=$folder/added-to-$tool
if [ "$1" = close ]; then : >"$work/lines"; else "${tool}_wanted" <$folder/rules >"$work/lines"; fi
sort -u "$work/lines" >"$work/wanted"
"${tool}_present" >"$work/lines"
sort -u "$work/lines" >"$work/present"
if [ -e "$added" ]; then sort -u "$added"; fi >"$work/ours"
comm -23 "$work/wanted" "$work/present" >"$work/missing"
comm -23 "$work/ours" "$work/wanted" | comm -12 - "$work/present" >"$work/unneeded"
if [ "$1" = check ]; then
  sed 's/^/missing: /' "$work/missing"
  sed 's/^/no longer needed: /' "$work/unneeded"
  exit
fi
cat "$work/missing" >>"$added"
"${tool}_change" add "$work/missing"
"${tool}_change" remove "$work/unneeded"
sort -u "$added" | comm -12 - "$work/wanted" >"$added.new"
mv "$added.new" "$added"
