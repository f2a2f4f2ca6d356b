# What the autoscaler may do in Kubernetes.
apiVersion: v1
kind: ServiceAccount
metadata: { name: kv-autoscaler }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: { name: kv-autoscaler }
rules:
  - { apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [kv, kv-a, kv-b, kv-c], verbs: [get, patch] }
  # It marks each volume with its member. A new pod gets an empty volume if the member of the old one has left.
  # A role cannot match names by a pattern, so volume-policy.yaml narrows this right.
  - { apiGroups: [''], resources: [persistentvolumeclaims], verbs: [list, patch, delete] }
  # It reports why a pod does not start, and sees which pods wait for a machine. Without this right it still scales.
  - { apiGroups: [''], resources: [pods], verbs: [list] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: { name: kv-autoscaler }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: kv-autoscaler }
subjects: [{ kind: ServiceAccount, name: kv-autoscaler, namespace: default }]
