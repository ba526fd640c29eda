# Prints the snapshots that can go. Reads `expired`, `members` and `snapshots`. `limit`: later ones are from the future.
FILENAME == "expired" { spare[$1]; next }
FILENAME == "members" {
  has[$1, $3]
  if (!($1 in spare)) { needed[$1]; needed[$3]; if ($5 != "-") marked[$2] }
  if ($3 != "-" && $5 == "-" && $4 <= limit) { good_list[$2] = $1; good[$2] = $3 }
  next
}
$1 > limit { needed[$4] }
$5 == "volumes" && $1 <= limit { of_release_3 = $4 }
# Another node can be about to name a young snapshot in its list.
$5 == "volume-progress" || ($5 == "volume" && $1 < limit - 7 * 86400) { spare[$4] }
# A dump stays with the last unmarked backup of its volumes.
$6 ~ /^path=dump\// {
  for (tag = 8; tag <= NF; tag++) if ((path = substr($tag, 4)) in marked && (good_list[path], $4) in has) needed[$4]
}
# The files of a node: the last ones, and those that a kept backup of Kubernetes needs.
$5 == "files" { if ($6 in files) spare[files[$6]]; files[$6] = $4 }
$5 == "kubernetes" && !($4 in spare) { for (node in files) needed[files[node]] }
END {
  for (path in marked) if (path in good) { needed[good[path]]; needed[good_list[path]] } else needed[of_release_3]
  for (id in spare) if (!(id in needed)) print id
}
