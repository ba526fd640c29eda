# A pod on the virtual machine that uses more memory than it has asked for, and its autoscaler.
apiVersion: apps/v1
kind: Deployment
metadata: { name: busy }
spec:
  selector: { matchLabels: { app: busy } }
  template:
    metadata: { labels: { app: busy } }
    spec:
      nodeName: vm
      terminationGracePeriodSeconds: 0
      containers:
        - name: busy
          image: busybox
          command: [sh, -c, "head -c 8000000 /dev/zero >/dev/shm/ballast && exec sleep infinity"]
          resources: { requests: { memory: 4Mi } }
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: { name: busy }
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: busy }
  maxReplicas: 2
  metrics: [{ type: Resource, resource: { name: memory, target: { type: Utilization, averageUtilization: 50 } } }]
