# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Runs the hooks of the pod $namespace/$pod, and gets proof that they have ended well.

# Runs in the pod, with the arguments WORD SECONDS HOOK COMMAND... kubectl also ends with 0 if the kubelet restarts, so only
# the word is a proof. It follows the output in the same stream, and so also proves that all of that has arrived.
# shellcheck disable=SC2016
proving='arcus_word=$1 arcus_limit=$2 arcus_hook=$3
shift 3
if timeout 60 sh -c : 2>/dev/null; then set -- timeout "$arcus_limit" "$@"; fi
if [ "$arcus_hook" = backup-dump ]; then (exec "$@"); else (exec "$@") >/dev/null; fi && printf %s "$arcus_word"'

annotation() { kube --namespace "$namespace" get pod "$pod" --output "jsonpath={.metadata.annotations.arcus/$1}"; }

# in_pod COMMAND...: ends at the $deadline. Its messages can have secrets.
in_pod() {
  left=$((deadline - $(date +%s)))
  [ $left -gt 0 ] || return 124
  timeout $left kubectl --kubeconfig "$(setting kubeconfig)" --namespace "$namespace" exec "$pod" \
    ${container:+"--container=$container"} -- "$@" </dev/null 2>/dev/null
}
has_shell() { [ "$(in_pod "$@" -c 'echo yes')" = yes ]; }

# Whether this line can succeed although a command in a pipe fails.
hides_failures() {
  case $(printf %s "$1" | sed 's/||//g') in *pipefail*) return 1 ;; *'|'*) return 0 ;; *) return 1 ;; esac
}

# run_line HOOK LINE: `arcus/before-backup` gets no pipefail, because existing lines can depend on that.
run_line() {
  if [ "$1" = backup-dump ] && hides_failures "$2"; then
    for shell in sh bash; do
      if has_shell $shell -o pipefail; then run_proven "$1" $shell -o pipefail -c "$2"; return; fi
    done
  fi
  if hides_failures "$2"; then proof=unproven; fi
  run_proven "$1" sh -c "$2"
}

# run_list HOOK WORDS: the words are the output of `json`.
run_list() {
  words=$2
  set -- "$1"
  while IFS= read -r word; do
    word=$(printf %b. "${word#*	}")
    set -- "$@" "${word%.}"
  done <<END
$words
END
  if hides_failures "$*"; then proof=unproven; fi
  if has_shell sh; then run_proven "$@"; return; fi
  proof=unproven word=
  run_command "$@"
}

# run_proven HOOK COMMAND...
run_proven() {
  word=$(od -An -N16 -tx1 /dev/urandom | tr -d ' ')
  run_command "$1" sh -c "$proving" sh "$word" $((deadline - $(date +%s))) "$@"
}

# run_command HOOK COMMAND...: its output must end with $word.
run_command() {
  sink=drop_output stored=yes
  [ "$1" != backup-dump ] || sink=store_dump
  shift
  { in_pod "$@" && echo 0 >ended || echo $? >ended; } | also tail -c $((${#word} + 1)) | head -c -${#word} | $sink 2>unstored || stored=no
  subject="the command of the pod $namespace/$pod"
  case $stored,$(cat ended) in
    *,0)
      [ "$(tail -c ${#word} seen)" = "$word" ] || fail "the connection to the pod $namespace/$pod has ended before its command"
      [ $sink = drop_output ] || [ "$(wc -c <seen)" -gt ${#word} ] || fail "$subject has printed nothing"
      ;;
    # If restic ends first, kubectl gets SIGPIPE.
    no,141) ;;
    *,124) fail "$subject has not ended in time; raise \`hook-minutes\`" ;;
    *) fail "$subject has failed with status $(cat ended)" ;;
  esac
  [ $stored = yes ] || fail "restic has not stored the output of $subject: $(reason unstored)"
}
drop_output() { cat >/dev/null; }

# Runs the hooks that the pod has. Prints its mark, or `-`.
run_hooks() {
  container=$(annotation before-backup-container) || fail "cannot read the pod $namespace/$pod"
  proof=- commands=
  for name in before-backup backup-dump; do
    command=$(annotation $name) || fail "cannot read the pod $namespace/$pod"
    commands=$commands$command
    if printf %s "$command" | tr -d '\n\t' | grep -q '^ *\[ *"' && words=$(printf %s "$command" | json); then
      run_list $name "$words"
    elif [ -n "$command" ]; then
      run_line $name "$command"
    fi
  done
  [ -n "$commands" ] || fail "the pod $namespace/$pod has no hook any more"
  [ -z "$command" ] || echo "dump/$namespace/$pod $run $proof:hook:-:-" >>saved
  echo $proof
}

# Prints the result of `run_hooks`, which runs once in a run. The file `ran` has NAMESPACE POD SECONDS RESULT.
hook_result() {
  if ! cut -d ' ' -f 1,2 ran | grep -qxF "$namespace $pod"; then
    # The hooks of a namespace share their time, so no tenant stops the backups of others.
    spent=$(awk -v own="$namespace" '$1 == own { sum += $3 } END { print sum + 0 }' ran)
    minutes=$(setting hook-minutes) since=$(date +%s)
    deadline=$((since + ${minutes:-60} * 60 - spent))
    said=$(run_hooks 2>&1 | tail -n 1)
    printf '%s\n' "$namespace $pod $(($(date +%s) - since)) $said" >>ran
  fi
  awk -v own="$namespace $pod" '$1 " " $2 == own' ran | cut -d ' ' -f 4-
}
