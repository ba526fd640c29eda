# Prints a line for each text in JSON: its path, a tab, and its value as `printf %b` takes it. Status 1: no JSON.
BEGIN { RS = "\"" }
function path(  all, level) {
  for (level = 1; level <= depth; level++) all = all "/" key[level]
  return all
}
is_text {
  text = text $0
  if (match($0, /\\+$/) && RLENGTH % 2) {
    text = substr(text, 1, length(text) - 1) "\""
    next
  }
  if (wants_key) key[depth] = text
  else print path() "\t" plain(text)
  is_text = 0
  text = ""
  next
}
{
  for (place = 1; place <= length($0); place++) {
    sign = substr($0, place, 1)
    if (sign == "[" || sign == "{") {
      is_object[++depth] = wants_key = sign == "{"
      key[depth] = 0
      has_begun = 1
    } else if (sign == "]" || sign == "}") {
      depth--
      wants_key = 0
    } else if (sign == ":") wants_key = 0
    else if (sign == "," && is_object[depth]) wants_key = 1
    else if (sign == ",") key[depth]++
    else if (!depth && sign !~ /[ \t\r\n]/) exit is_broken = 1
  }
  is_text = 1
}
# Only `\/` and `\uXXXX` differ from `printf %b`.
function plain(value,  done, code, digit) {
  while (match(value, /\\./)) {
    done = done substr(value, 1, RSTART - 1)
    value = substr(value, RSTART)
    if (value ~ /^\\u00[0-7]/) {
      code = 0
      for (digit = 5; digit <= 6; digit++) code = code * 16 + index("123456789abcdef", tolower(substr(value, digit, 1)))
      done = done sprintf("\\0%03o", code)
      value = substr(value, 7)
    } else {
      done = done (value ~ /^\\\// ? "/" : substr(value, 1, 2))
      value = substr(value, 3)
    }
  }
  done = done value
  gsub(/\n/, "\\n", done)
  return done
}
END { exit is_broken || depth || !has_begun }
