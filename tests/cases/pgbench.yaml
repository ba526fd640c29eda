# The node's PostgreSQL in a pod, without a hook. With an empty volume, it runs under pgbench.
# With a restored one, it prints the result of pg_amcheck and of the balances, and ends. NAME names the pod and its claim.
apiVersion: v1
kind: Pod
metadata: { name: NAME, namespace: bank, labels: { app: NAME } }
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  volumes:
    - { name: data, persistentVolumeClaim: { claimName: NAME } }
    - { name: usr, hostPath: { path: /usr } }
    - { name: users, hostPath: { path: /etc/passwd } }
    - { name: tmp, emptyDir: {} }
  initContainers:
    - { name: own, image: busybox, command: [chown, "65534", /data], volumeMounts: [{ name: data, mountPath: /data }] }
  containers:
    - name: postgres
      image: busybox
      securityContext: { runAsUser: 65534 }
      env:
        - { name: PATH, value: "/usr/bin:/usr/lib/postgresql/15/bin" }
        - { name: PGHOST, value: /dev/shm }
        - { name: PGDATABASE, value: postgres }
      volumeMounts:
        - { name: data, mountPath: /data }
        - { name: usr, mountPath: /usr, readOnly: true }
        - { name: usr, mountPath: /bin, subPath: bin, readOnly: true }
        - { name: usr, mountPath: /lib, subPath: lib, readOnly: true }
        - { name: usr, mountPath: /lib64, subPath: lib64, readOnly: true }
        - { name: users, mountPath: /etc/passwd, readOnly: true }
        - { name: tmp, mountPath: /tmp }
      command:
        - sh
        - -ec
        - |
          start() { pg_ctl start -t 300 -D $1 -l /tmp/log -o '-c jit=off -c shared_buffers=16MB -c max_wal_size=32MB -k /dev/shm' >/dev/null || { cat /tmp/log; false; }; }
          if [ -d /data/pg ]; then
            rm /data/pg/postmaster.pid
            start /data/pg
            pg_amcheck --install-missing --heapallindexed --parent-check --relation 'pgbench_*'
            psql -Atc "SELECT 'balances: ' || count(DISTINCT total) || ', transactions: ' || (SELECT count(*) FROM pgbench_history) FROM (
              SELECT sum(abalance) AS total FROM pgbench_accounts UNION ALL SELECT sum(tbalance) FROM pgbench_tellers
              UNION ALL SELECT sum(bbalance) FROM pgbench_branches UNION ALL SELECT sum(delta) FROM pgbench_history) AS sums"
            exit
          fi
          # In a folder, loading the rows takes minutes.
          initdb --no-locale --no-sync --wal-segsize 4 /tmp/first >/dev/null
          start /tmp/first
          pgbench --initialize --quiet
          pg_ctl stop -D /tmp/first >/dev/null
          cp -a /tmp/first /data/pg
          start /data/pg
          echo running
          exec pgbench --client 2 --rate 20 --time 3600
