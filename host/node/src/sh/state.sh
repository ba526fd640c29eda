# The cluster's lock, secrets and drill on this node.

# under_guard COMMAND...: runs COMMAND while no other script changes the state folder.
under_guard() {
  { mkdir -p -m 0700 "$STATE" && : >>"$STATE/guard"; } || {
    failed state.failed "$STATE cannot be written"
    return
  }
  exec 9>>"$STATE/guard"
  if flock -w 20 9 3>&- 4>&-; then "$@"; else failed state.failed "$STATE/guard is locked"; fi
  exec 9>&-
}

# lock_take RUN TOKEN STALE OVER FEED DEFAULTS: takes the lock for RUN. Refused if another run has it and showed itself within
# STALE seconds, unless that is the run OVER. FEED prints the owner. With DEFAULTS 1, notes that the safe defaults apply.
lock_take() {
  local run="$1" token="$2" stale="$3" over="$4" feed="$5" owner silent
  read_line "$STATE/lock"
  owner=$REPLY
  if [ -n "$owner" ] && [ "$owner" != "$run" ] && [ "$owner" != "$over" ]; then
    silent=$(($(date +%s) - $(stat -c %Y "$STATE/lock")))
    if [ "$silent" -lt "$stale" ]; then
      cat "$STATE/lock"
      refused lock.held "run $owner holds the lock; its last heartbeat was $silent s ago"
      return
    fi
  fi
  stored_token
  if [ "$REPLY" -gt "$token" ] || { [ "$REPLY" = "$token" ] && [ "$owner" != "$run" ]; }; then
    refused lock.epoch "this node has already seen the fencing token $REPLY"
    return
  fi
  if ! { [ "$6" = 0 ] || true >>"$STATE/defaults"; } ||
    ! replace_file "$STATE/epoch" .new printf '%s\n' "$token" || ! mark_format ||
    ! replace_file "$STATE/lock" .new print_lock "$run" "$feed"; then
    failed state.failed "$STATE cannot be written"
    return
  fi
  if [ -d "$STATE/steps" ]; then remove_old_records; fi
  return 0
}
print_lock() { printf '%s\n' "$1" && "$2"; }
# remove_old_records: keeps the records of the 20 newest runs.
remove_old_records() (
  # shellcheck disable=SC2012 # File names of ours, without special characters.
  cd "$STATE/steps" && ls -t | tail -n +21 | while IFS= read -r record; do rm -f -- "./$record"; done
)

# lock_beat RUN: shows that the run is alive. `fenced` if the lock is no longer its own.
lock_beat() {
  read_line "$STATE/lock"
  if [ "$REPLY" = "$1" ]; then
    touch "$STATE/lock" || failed state.failed "cannot write to $STATE/lock"
    return
  fi
  stored_token
  RESULT=fenced CODE=$REPLY STATUS=1
  return 1
}

# lock_release RUN
lock_release() {
  read_line "$STATE/lock"
  [ "$REPLY" != "$1" ] || rm -f -- "$STATE/lock"
}

# stop_run RUN: its scripts on this node end after their current task.
stop_run() {
  { mkdir -p -m 0700 "$STATE/steps" && : >"$STATE/steps/$1.stop"; } || failed state.failed "$STATE cannot be written"
}

# keep_secret FILE FEED: stores a secret. One that exists already is never replaced; `stale` if it is another one.
keep_secret() {
  local new="$STATE/secrets/.new"
  mkdir -p -m 0700 "$STATE/secrets" || {
    failed state.failed "cannot create $STATE/secrets"
    return
  }
  "$2" >"$new" || {
    rm -f "$new"
    failed state.failed "$STATE/secrets cannot be written"
    return
  }
  if [ -e "$1" ]; then
    cmp -s "$1" "$new" || {
      RESULT=stale STATUS=1 CODE=$(sha256sum <"$1")
      CODE=${CODE%% *}
    }
    rm -f "$new"
    [ "$RESULT" = 'done' ]
  else
    { flush "$STATE" && mv -nT "$new" "$1"; } || failed state.failed "$1 cannot be written"
  fi
}

# note_drill FEED: records a drill that is under way.
note_drill() { replace_file "$STATE/drill" .new "$1" || failed state.failed "$STATE/drill cannot be written"; }

# forget_drill RUN: removes the record if it is of this run.
forget_drill() {
  read_line "$STATE/drill"
  [ "$REPLY" != "$1" ] || rm -f -- "$STATE/drill"
}
