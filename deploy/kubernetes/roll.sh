#!/bin/sh
# Replaces the pods whose StatefulSet has changed: docs/operations/kubernetes.md#change-the-pods
# Kubernetes refuses an eviction while another pod is not ready, so the cluster keeps its majority. You can interrupt this and run it again.
set -eu

# evict NAMESPACE POD UID. A refusal by the disruption budget is no failure: the next round asks again.
# The UID protects a new pod that has taken the name since the list was read.
evict() {
  eviction='{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "'$2'"}, "deleteOptions": {"preconditions": {"uid": "'$3'"}}}'
  answer=$(echo "$eviction" | kubectl create --raw "/api/v1/namespaces/$1/pods/$2/eviction" --filename - 2>&1) && return
  case $answer in
    *TooManyRequests* | *NotFound* | *Conflict*) ;;
    *) echo "$answer" >&2 && exit 1 ;;
  esac
}

list() { kubectl get "$1" --selector app=kv --output "jsonpath={range .items[*]}$2{'\n'}{end}"; }

said=
while :; do
  sets=$(list statefulsets '{.metadata.namespace} {.metadata.name} {.spec.replicas} {.metadata.generation} {.status.observedGeneration} {.status.updateRevision}')
  [ -n "$sets" ] || { echo 'this namespace has no StatefulSet with the label app=kv' >&2 && exit 1; }
  pods=$(list pods '{.metadata.name} {.metadata.labels.controller-revision-hash} {.metadata.deletionTimestamp}{.status.conditions[?(@.type=="Ready")].status} {.metadata.uid}')
  # Inside a command substitution, the sh of macOS needs both parentheses of each pattern.
  left=$(echo "$sets" | while read -r namespace name replicas generation observed revision; do
    [ "$generation" = "$observed" ] || { printf ' %s (not updated yet)' "$name" && continue; }
    for number in $(seq 0 $((replicas - 1))); do
      pod=$name-$number
      found=$(echo "$pods" | grep "^$pod " || true)
      case $found in
        ("$pod $revision True "*) ;;
        ("$pod $revision "* | '') printf ' %s (not ready)' "$pod" ;;
        (*) evict "$namespace" "$pod" "${found##* }" && printf ' %s (old)' "$pod" ;;
      esac
    done
  done)
  [ -n "$left" ] || break
  [ "$left" = "$said" ] || echo "waiting for$left"
  said=$left
  sleep 2
done
echo 'all pods are up to date and ready'
