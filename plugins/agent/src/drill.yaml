# The test applications of drills. They are written as people write theirs, except that each begins on the node that
# will fail.
apiVersion: v1
kind: Namespace
metadata: { name: arcus-drill }
---
apiVersion: v1
kind: ConfigMap
metadata: { name: programs, namespace: arcus-drill }
data:
  # A POST stores the number in its body, a GET returns all of them.
  numbers: |
    #!/bin/sh
    if [ "$REQUEST_METHOD" = GET ]; then
      printf 'Status: 200 OK\r\n\r\n'
      tr -d '\000' </data/numbers
      exit
    fi
    status='500 Internal Server Error'
    if read -r number && printf '%15d\n' "$number" | dd of=/data/numbers bs=16 seek="$number" conv=notrunc,fsync 2>/dev/null; then
      status='200 OK'
    fi
    printf 'Status: %s\r\n\r\n' "$status"
  arcus-drill: ok
