/** Follows the pods of one StatefulSet from poll to poll: it reports those that do not start, and times those that are to join. */
import { formatDuration } from '../terminal/units.ts';
import type { PodStatus } from './pod-status.ts';

export interface SeenPod {
  /** Its number in the StatefulSet. */
  readonly pod: number;
  /** `left`: the member that used its volume has left or was removed. */
  readonly role: 'member' | 'newcomer' | 'left';
  /** `missing`: Kubernetes has no such pod. `unknown`: the pods cannot be listed. */
  readonly status: PodStatus | 'missing' | 'unknown';
}

/**
 * If the pod of a member waits for a machine, a newcomer that waits too could take its place. So the newcomer gets only
 * this time, which is enough for Kubernetes to create its volume.
 */
const rivalTimeoutMs = 30_000;

export class PodWatch {
  readonly #set: string;
  readonly #timeoutMs: number;
  readonly #say: (message: string) => void;
  /** When each newcomer was first seen. */
  readonly #since = new Map<number, number>();
  /** The reasons that were reported for each pod. A failing pod alternates between several. */
  readonly #reported = new Map<number, Set<string>>();

  /** @param timeoutMs how long a newcomer may take to join */
  constructor(set: string, timeoutMs: number, say: (message: string) => void) {
    this.#set = set;
    this.#timeoutMs = timeoutMs;
    this.#say = say;
  }

  /**
   * @param pods all that the StatefulSet is to have, in their order
   * @returns the numbers of the newcomers that have not joined in time
   */
  observe(pods: readonly SeenPod[], now: number): number[] {
    this.forgetFrom(pods.length);
    const memberWaits = pods.some((each) => each.role === 'member' && stateOf(each) === 'unscheduled');
    const stuck: number[] = [];
    for (const seen of pods) {
      const { pod, role, status } = seen;
      if (typeof status === 'object' && (status.state === 'unscheduled' || status.state === 'failing')) {
        this.#reportOnce(pod, status.reason, `does not start: ${status.description}`);
      } else if (role === 'member' && stateOf(seen) === 'running') this.#reported.delete(pod);
      if (role !== 'newcomer') {
        this.#since.delete(pod);
        continue;
      }
      if (!this.#since.has(pod)) this.#since.set(pod, now);
      const isRival = memberWaits && stateOf(seen) === 'unscheduled';
      const timeoutMs = isRival ? Math.min(rivalTimeoutMs, this.#timeoutMs) : this.#timeoutMs;
      if (this.waitedMs(pod, now) < timeoutMs) continue;
      stuck.push(pod);
      const danger = isRival ? ', and could take the place of a pod with data' : '';
      this.#reportOnce(pod, '', `has not joined after ${formatDuration(timeoutMs)}${danger}: ${this.#explain(seen)}`);
    }
    return stuck;
  }

  /** Returns 0 for a pod that is no newcomer. */
  waitedMs(pod: number, now: number): number {
    return now - (this.#since.get(pod) ?? now);
  }

  /** Forgets the pods from this number on, so that their successors start afresh. */
  forgetFrom(first: number): void {
    for (const pods of [this.#since, this.#reported]) for (const pod of pods.keys()) if (pod >= first) pods.delete(pod);
  }

  #explain({ pod, status }: SeenPod): string {
    if (status === 'missing') return `Kubernetes has not created it; see kubectl describe statefulset/${this.#set}`;
    if (status === 'unknown') return `see kubectl describe pod/${this.#set}-${pod}`;
    return status.state === 'running' ? `it runs; see kubectl logs ${this.#set}-${pod}` : status.description;
  }

  #reportOnce(pod: number, reason: string, message: string): void {
    const reported = this.#reported.get(pod) ?? new Set();
    if (!reported.has(reason)) this.#say(`${this.#set}-${pod} ${message}`);
    this.#reported.set(pod, reported.add(reason));
  }
}

export function stateOf({ status }: SeenPod): PodStatus['state'] | 'missing' | 'unknown' {
  return typeof status === 'object' ? status.state : status;
}
