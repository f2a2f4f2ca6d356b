# Three nodes: kubectl apply -k deploy/kubernetes
resources: [node, shared]
images:
  # Where your image is.
  - { name: kv, newName: registry.example.com/kv, newTag: 0.7.0 }
