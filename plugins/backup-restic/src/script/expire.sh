# shellcheck shell=sh disable=SC2034,SC2154 # The files of this folder are joined to one program.
# Deletes old backups. restic decides which have expired, and unused.awk which snapshots go with them.

# list_expired KIND OPTION...: prints the ids of the expired backups of one kind. The options select its snapshots.
list_expired() {
  least=$(setting keep-at-least)
  # restic would count backups from the future among the last ones.
  least=$((${least:-7} + $(awk -v kind="$1" -v limit="$(future)" '$1 == kind && $3 > limit' catalog | wc -l)))
  shift
  restic "$lookup" forget --dry-run --no-lock --json --quiet --host "$cluster" --group-by host "$@" \
    --keep-within "$(setting keep-days)d" --keep-last $least --keep-daily $least >policy
  json <policy | sed -n 's|^/0/remove/[0-9]*/id.\(.\{8\}\).*|\1|p'
}

expire() {
  list_expired kubernetes --tag kubernetes >expired
  list_expired volumes --tag volume-list --tag volumes >>expired
  awk -v limit="$(future)" "$unused_program" expired members snapshots >unused
  [ -s unused ] || return 0
  xargs restic "$lookup" forget --quiet <unused >/dev/null
  restic "$lookup" prune --quiet >/dev/null
  list
}
