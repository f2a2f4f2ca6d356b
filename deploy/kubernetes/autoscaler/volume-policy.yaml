# The autoscaler may change only the volumes of nodes, and delete only those that it has marked. Needs Kubernetes 1.30.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: { name: kv-autoscaler }
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - { apiGroups: [''], apiVersions: [v1], resources: [persistentvolumeclaims], operations: [UPDATE, DELETE] }
  matchConditions:
    - { name: autoscaler, expression: "request.userInfo.username.matches('^system:serviceaccount:[^:]+:kv-autoscaler$')" }
  validations:
    - expression: "oldObject.metadata.name.matches('^data-kv(-[abc])?-[0-9]+$')"
      message: this is no volume of a node of kv
      reason: Forbidden
    - expression: "request.operation != 'DELETE' || (has(oldObject.metadata.annotations) && 'kv/member' in oldObject.metadata.annotations)"
      message: no member of kv is known to have used this volume
      reason: Forbidden
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: { name: kv-autoscaler }
spec: { policyName: kv-autoscaler, validationActions: [Deny] }
