# The pod starts only after a post-install hook, as Airflow's pods wait for their migration.
apiVersion: apps/v1
kind: Deployment
metadata: { name: late }
spec:
  selector: { matchLabels: { app: late } }
  template:
    metadata: { labels: { app: late } }
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{ name: late, image: busybox, command: [sleep, infinity], envFrom: [{ configMapRef: { name: migrated } }] }]
---
apiVersion: v1
kind: ConfigMap
metadata: { name: migrated, annotations: { helm.sh/hook: post-install } }
