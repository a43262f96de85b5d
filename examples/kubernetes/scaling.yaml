# Adds pods when requests pile up, and keeps enough pods running while nodes are drained.

apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: web
spec:
  scaleTargetRef: { apiVersion: apps/v1, kind: Deployment, name: web }
  minReplicas: 3
  maxReplicas: 12
  metrics:
    # In-flight requests per pod, from /metrics via the Prometheus adapter.
    - type: Pods
      pods:
        metric: { name: preforkd_slots_used }
        target: { type: AverageValue, averageValue: "10" }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: web
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: web }
