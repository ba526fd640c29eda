# Reads the file `snapshots` twice. `limit`: later backups are from the future.
# Writes to `members.new`, for each volume and dump of each backup:
#   BACKUP PATH ID SECONDS MARK HOOK KIB ACLS   `-` stands for none or unknown
# Prints KIND ID SECONDS DATE TIME for each backup, and for one of volumes also:
#   full ID SECONDS                 when a run last tried all volumes
#   took ID SECONDS                 how long the last such run took that has ended, at most a day
#   unfinished ID                   its run has not ended
#   oldest ID SECONDS PATH
#   behind ID PATH DATE TIME        for each volume that this run has not saved; `never` if it has no snapshot
#   marked ID PATH MARK DATE TIME   only for the last backup, with the last one that has no mark, or `never`
function member(name, id,  seconds, fact) {
  seconds = id in time ? time[id] : 0
  split(id in facts ? facts[id] : "-:-:-:-", fact, ":")
  print $4, name, (seconds ? id : "-"), seconds, fact[1], fact[2], fact[3], fact[4] >"members.new"
  # An expired list can stay for one volume, without the others.
  if (name == "snapshot-" id && $4 != newest) return
  # While a run is at work, a volume that no finished run has seen is not late.
  if ($5 != "volume-progress") is_known[name] = has_finished = 1
  if ((seconds || name in is_known || !has_finished) && (oldest == "" || seconds < least)) { oldest = name; least = seconds }
  if (seconds < full) print "behind", $4, name, (seconds ? date[id] : "never")
  if (seconds && fact[1] == "-") unmarked[name] = date[$4]
  else if (seconds && $4 == newest) print "marked", $4, name, fact[1], (name in unmarked ? unmarked[name] : "never")
}
{ is_list = $5 ~ /^(volumes|volume-list|volume-progress)$/ }
NR == FNR {
  time[$4] = $1; date[$4] = $2 " " $3; path[$4] = substr($6, 6)
  if (is_list && $1 <= limit) newest = $4
  for (tag = 7; is_list && tag <= NF; tag++) if ($tag ~ /:/) facts[substr($tag, 1, 8)] = substr($tag, 10)
  next
}
$5 == "kubernetes" { print $5, $4, $1, $2, $3 }
is_list && ($5 != "volume-progress" || $4 == newest) {
  oldest = ""
  full = $6 ~ /^full=/ ? substr($6, 6) + 0 : $1
  if ($5 == "volumes") member(".", $4)
  else for (tag = 7; tag <= NF; tag++) {
    if (split($tag, part, "=") == 2) member(part[2], part[1])
    else if ($tag !~ /:/) member($tag in path ? path[$tag] : "snapshot-" $tag, $tag)
  }
  if ($5 == "volume-progress") print "unfinished", $4
  else if (!has_ended[full]++) took = $1 - full
  print "volumes", $4, $1, $2, $3
  print "full", $4, full
  print "took", $4, (took > 86400 ? 86400 : took + 0)
  print "oldest", $4, least, oldest
}
