apiVersion: apps/v1
kind: Deployment
metadata: { name: kv-autoscaler, labels: { app: kv-autoscaler } }
spec:
  replicas: 1
  strategy: { type: Recreate }
  selector: { matchLabels: { app: kv-autoscaler } }
  template:
    metadata: { labels: { app: kv-autoscaler, kv-client: 'true' } }
    spec:
      serviceAccountName: kv-autoscaler
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: autoscaler
          image: kv
          # A new pod that has not joined after the timeout is withdrawn. Leave enough time to add a machine, and 45 seconds for the init container.
          args: [scale, statefulset/kv, --timeout, 5m]
          env:
            - { name: KV_URL, value: 'kvs://kv-0.kv.default.svc,kv-1.kv.default.svc,kv-2.kv.default.svc' }
            - { name: KV_CA, value: /certificates/ca.pem }
            - { name: KV_CLIENT_CERTIFICATE, value: /certificates/autoscaler.pem }
            - { name: KV_CLIENT_KEY, value: /certificates/autoscaler.key }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: 10m, memory: 128Mi }
            limits: { memory: 256Mi }
          volumeMounts: [{ name: certificates, mountPath: /certificates, readOnly: true }]
      volumes: [{ name: certificates, secret: { secretName: kv-autoscaler, defaultMode: 0440 } }]
