# Nodes reach each other and the name service. Pods with the label kv-client=true reach nodes, from any namespace.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: kv, labels: { app: kv } }
spec:
  podSelector: { matchLabels: { app: kv } }
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector: { matchLabels: { app: kv } }
        - { namespaceSelector: {}, podSelector: { matchLabels: { kv-client: 'true' } } }
      # Nodes listen on 6379 only with KV_REDIS.
      ports: [{ port: 7400 }, { port: 6379 }]
  egress:
    - to: [{ podSelector: { matchLabels: { app: kv } } }]
      ports: [{ port: 7400 }]
    # Pods may ask any name service: in many clusters a cache on each machine or the cloud answers, and these have no label.
    - ports: [{ port: 53, protocol: UDP }, { port: 53, protocol: TCP }]
