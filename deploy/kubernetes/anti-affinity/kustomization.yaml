# No machine runs two nodes. A spread constraint cannot promise this: it stops counting a machine while that is drained.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
  - target: { kind: StatefulSet, labelSelector: app=kv }
    patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: { name: kv }
      spec:
        template:
          spec:
            affinity:
              podAntiAffinity:
                requiredDuringSchedulingIgnoredDuringExecution:
                  - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: kv } } }
