# Starts and ends the pods of all three zones as the cluster wants: kubectl apply -k deploy/kubernetes/zones/autoscaler
resources: [../../autoscaler]
patches:
  - target: { kind: Deployment }
    patch: |
      - op: replace
        path: /spec/template/spec/containers/0/args
        value: [scale, statefulset/kv-a, statefulset/kv-b, statefulset/kv-c, --timeout, 5m]
      - op: replace
        path: /spec/template/spec/containers/0/env/0
        value: { name: KV_URL, value: 'kvs://kv-a-0.kv.default.svc,kv-b-0.kv.default.svc,kv-c-0.kv.default.svc' }
