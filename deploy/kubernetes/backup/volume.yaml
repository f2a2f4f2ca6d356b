# The volume has room for the backups of eight days. They share files that did not change.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: kv-backup }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 100Gi } } }
