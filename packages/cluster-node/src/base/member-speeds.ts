import { ReplicaSpeed } from '@kv/quorum/internal';

/** How fast each member answers one kind of read. A request for values is heavy, and so is a repair; one for versions is light. */
export class MemberSpeeds {
  readonly #speeds = new Map<string, ReplicaSpeed>();
  readonly #create: () => ReplicaSpeed;

  constructor(create: () => ReplicaSpeed = () => new ReplicaSpeed()) {
    this.#create = create;
  }

  of(member: string): ReplicaSpeed {
    let speed = this.#speeds.get(member);
    if (speed === undefined) this.#speeds.set(member, (speed = this.#create()));
    return speed;
  }

  /** For comparing members. It is 0 for an unknown member, so that each one is tried. */
  usualMs(member: string, now: number): number {
    const speed = this.of(member);
    return Math.max(speed.expectedMs('light', now), speed.expectedMs('heavy', now));
  }

  /** About the 99th percentile; undefined for a member that has not answered yet. */
  peakMs(member: string): number | undefined {
    const speed = this.of(member);
    const known = [speed.peakMs('light'), speed.peakMs('heavy')].filter((ms) => Number.isFinite(ms));
    return known.length === 0 ? undefined : Math.max(...known);
  }

  /** The member may have restarted, so it must prove its speed again. */
  forget(member: string): void {
    this.#speeds.delete(member);
  }
}
