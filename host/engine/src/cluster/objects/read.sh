# shellcheck shell=sh
# read KUBECTL OPTION...: prints the API's answer for each line `url = URL` of the input, and then a line `status CODE`.
# kubectl logs in once, and curl asks through it. Only root can use the socket.
command -v curl >/dev/null && folder=$(mktemp -d /run/arcus.XXXXXXXXXX) || exit
trap 'rm -rf -- "$folder"' 0
trap 'exit 1' HUP INT TERM PIPE
mkfifo "$folder/ready" || exit
timeout 10 "$@" proxy --unix-socket "$folder/api" </dev/null >"$folder/ready" 2>/dev/null &
# It prints a line when it listens. For the name `curl`, the API would indent its answers.
read -r _ <"$folder/ready" &&
  curl --disable --silent --globoff --noproxy '*' --user-agent arcus --max-time 3 --fail-early \
    --unix-socket "$folder/api" --write-out '\nstatus %{http_code}\n' --config -
status=$?
kill $! 2>/dev/null
exit $status
