# shellcheck shell=sh
# read KUBECTL KUBECONFIG PATH...: prints what the API answers for each path. kubectl logs in, and curl asks through it.
program=$1 login=$2
shift 2
for path; do
  shift
  set -- "$@" "http://localhost$path"
done
command -v curl >/dev/null && folder=$(mktemp -d /run/arcus.XXXXXXXXXX) || exit
trap 'rm -rf -- "$folder"' 0
trap 'exit 1' HUP INT TERM PIPE
mkfifo "$folder/ready" || exit
timeout 10 "$program" --kubeconfig "$login" proxy --unix-socket "$folder/api" >"$folder/ready" 2>/dev/null &
# It prints a line when it listens. For the name `curl`, the API would indent its answers.
read -r _ <"$folder/ready" &&
  curl --disable --silent --globoff --noproxy '*' --user-agent arcus --max-time 3 --fail-early --unix-socket "$folder/api" "$@"
status=$?
kill $! 2>/dev/null
exit $status
