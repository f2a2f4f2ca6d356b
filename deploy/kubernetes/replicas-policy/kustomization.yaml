# Keeps `kubectl apply` from ending pods of kv, in all namespaces: kubectl apply -k deploy/kubernetes/replicas-policy
# It is separate from the nodes, because it needs cluster-wide permissions and Kubernetes 1.30.
resources: [policy.yaml]
