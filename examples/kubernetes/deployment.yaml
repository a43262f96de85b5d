# The Deployment and its Service.

apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: { app: web }
spec:
  # No replicas here: the autoscaler in scaling.yaml owns that number, and every kubectl apply
  # would reset it.
  selector:
    matchLabels: { app: web }
  strategy:
    # Stop an old pod only after its replacement is ready.
    rollingUpdate: { maxUnavailable: 0, maxSurge: 1 }
  template:
    metadata:
      labels: { app: web }
    spec:
      # Must be longer than --stop-delay plus --stop-timeout.
      terminationGracePeriodSeconds: 45
      securityContext:
        runAsNonRoot: true
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: web
          image: registry.example/web:1
          args:
            - --container
            # This opens the port before the app listens, so readiness comes from /readyz.
            - --listen=:8000
            - --status=:8001
            - --control=off
            # A fixed pool, because Node.js may see all the CPU cores of the node.
            - --kids=2
            # An OOM kill takes the whole container, so stay clear of the memory limit. Replace a
            # kid that grows, with room for both kids and their replacements at this size.
            - --max-rss=230M
            # Keep serving after SIGTERM until every proxy has stopped routing to this pod.
            - --stop-delay=5s
            - --stop-timeout=30s
            # A kid that grows too fast for --max-rss crashes alone at this heap size.
            - --max-old-space-size=256
            - server.js
          ports:
            - { name: http, containerPort: 8000 }
            - { name: status, containerPort: 8001 }
          # The parent answers this probe, so it does not need a free kid. There is no liveness
          # probe, because the parent replaces blocked kids itself.
          readinessProbe:
            httpGet: { path: /readyz, port: status }
            periodSeconds: 5
          resources:
            requests: { cpu: "1", memory: 1Gi }
            limits: { memory: 1Gi }
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
---
apiVersion: v1
kind: Service
metadata:
  name: web
  labels: { app: web }
spec:
  selector: { app: web }
  ports:
    - { name: http, port: 80, targetPort: http }
    - { name: status, port: 8001, targetPort: status }
