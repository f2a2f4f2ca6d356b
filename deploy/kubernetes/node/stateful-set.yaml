apiVersion: apps/v1
kind: StatefulSet
metadata: { name: kv, labels: { app: kv } }
spec:
  serviceName: kv
  replicas: 3
  selector: { matchLabels: { app: kv } }
  # Nodes need each other to serve.
  podManagementPolicy: Parallel
  # With Parallel, a rolling update stops one pod while another is not ready. ../roll.sh evicts them instead, within the disruption budget.
  # The null removes the default from an existing StatefulSet, which would otherwise refuse the change.
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  template:
    metadata:
      # The pods are in no service mesh: nodes encrypt their connections, and the network policy blocks the proxies of a mesh.
      labels: { app: kv, sidecar.istio.io/inject: 'false', istio.io/dataplane-mode: none }
      annotations: { linkerd.io/inject: disabled }
    spec:
      automountServiceAccountToken: false
      # Service links are variables that begin with KV_, as the options of a node do.
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          # A machine that takes no pods, such as one of the control plane, must not count as the emptiest.
          nodeTaintsPolicy: Honor
          labelSelector: { matchLabels: { app: kv } }
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          nodeTaintsPolicy: Honor
          labelSelector: { matchLabels: { app: kv } }
      # The node sees only one invitation: that of its pod, or else the one that the pods of its StatefulSet or all pods share.
      # An additional pod may have taken the machine of a pod with data. So it waits before its first start: kv scale can withdraw it only until it joins.
      initContainers:
        - name: invitation
          image: kv
          command:
            - sh
            - -c
            - |
              for name in "$POD_NAME" "${POD_NAME%-*}" any; do
                [ -f "/invitations/$name.invitation" ] || continue
                if [ "$name" != "$POD_NAME" ] && [ ! -f /data/.data/store/identity.json ]; then
                  echo "$POD_NAME is new, and joins in 45 seconds"
                  # As process 1, the shell would ignore the signal.
                  trap 'exit 1' TERM
                  sleep 45 &
                  wait
                fi
                exec cp -f "/invitations/$name.invitation" /chosen/invitation
              done
              echo "the secrets kv-invitations and kv-more-invitations have no invitation for $POD_NAME" >&2
              exit 1
          env: [{ name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: 500m, memory: 32Mi }
            limits: { memory: 32Mi }
          volumeMounts:
            - { name: invitations, mountPath: /invitations, readOnly: true }
            - { name: chosen, mountPath: /chosen }
            - { name: data, mountPath: /data, readOnly: true }
      containers:
        - name: kv
          image: kv
          env:
            # Until everybody knows that this pod is no longer ready.
            - { name: KV_DRAIN, value: 10s }
          ports: [{ name: kv, containerPort: 7400 }]
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          resources:
            requests: { cpu: 500m, memory: 1Gi }
            limits: { memory: 1Gi }
          # A node answers here before it has read its log, however long that is. A busy one may need more than the usual second.
          livenessProbe:
            httpGet: { path: /livez, port: kv, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # The next pod is evicted only when this one is healthy and has the writes that it missed.
          readinessProbe:
            httpGet: { path: '/readyz?caught-up&healthy', port: kv, scheme: HTTPS }
            # Three failures must fit into KV_DRAIN: only this probe takes a node that has left out of the service.
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: chosen, mountPath: /invitation, subPath: invitation, readOnly: true }
      volumes:
        - { name: chosen, emptyDir: { medium: Memory, sizeLimit: 1Mi } }
        - name: invitations
          projected:
            defaultMode: 0440
            sources:
              - secret: { name: kv-invitations }
              - secret: { name: kv-more-invitations, optional: true }
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 20Gi } } }
