# use_proxies FILE: exports the proxies of FILE, which is /etc/environment. PAM gives them to every login, but Arcus runs
# scripts in a clean environment.
use_proxies() {
  local line value quote
  [ -r "$1" ] || return 0
  # As pam_env reads it: `export` is optional, `#` starts a comment anywhere.
  while IFS= read -r line || [ -n "$line" ]; do
    line=${line%%#*}
    line=${line#"${line%%[![:space:]]*}"}
    line=${line#export }
    case $line in
      http_proxy=* | https_proxy=* | no_proxy=* | HTTP_PROXY=* | HTTPS_PROXY=* | NO_PROXY=*) ;;
      *) continue ;;
    esac
    value=${line#*=}
    value=${value%"${value##*[![:space:]]}"}
    for quote in '"' "'"; do
      case $value in "$quote"*"$quote") value=${value#?} value=${value%?} ;; esac
    done
    export "${line%%=*}=$value"
  done <"$1"
}
# bypass_proxies LIST: adds to the exceptions, if there is a proxy. Programs differ in which spelling they prefer.
bypass_proxies() {
  [ -n "$1" ] && [ -n "${http_proxy-}${https_proxy-}${HTTP_PROXY-}${HTTPS_PROXY-}" ] || return 0
  set -- "${no_proxy:-${NO_PROXY-}}" "${NO_PROXY:-${no_proxy-}}" "$1"
  # `*` stands for all hosts only if it is alone.
  [ "$1" = '*' ] || export no_proxy="${1:+$1,}$3"
  [ "$2" = '*' ] || export NO_PROXY="${2:+$2,}$3"
}
