# A manifest still has `replicas: 3` when the cluster has grown. Applying it would end pods with their data, whatever the disruption
# budget says. `kubectl scale` and `kv scale` use the subresource statefulsets/scale, which this policy does not match.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: kv-replicas }
spec:
  failurePolicy: Fail
  matchConstraints:
    objectSelector: { matchLabels: { app: kv } }
    resourceRules:
      - { apiGroups: [apps], apiVersions: [v1], resources: [statefulsets], operations: [UPDATE] }
  validations:
    - expression: object.spec.replicas >= oldObject.spec.replicas
      messageExpression: >-
        'this would lower the pods of ' + object.metadata.name + ' from ' + string(oldObject.spec.replicas) +
        ' to ' + string(object.spec.replicas) + ', and end nodes that may hold data. Write "replicas: ' + string(oldObject.spec.replicas) +
        '" into the manifest, and apply it again. To remove a node, run "kv leave" and then "kubectl scale".'
      # The default is Invalid, after which `kubectl apply --force` deletes the StatefulSet and creates it again.
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: kv-replicas }
spec: { policyName: kv-replicas, validationActions: [Deny] }
