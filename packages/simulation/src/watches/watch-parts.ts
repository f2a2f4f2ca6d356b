/** Lets a planted bug replace the parts of a node that its watch coordinator uses. */
import type { Strategies } from '@kv/cluster-node';
import type { TopologyState } from '@kv/wire';

export type CreateWatches = Strategies['watches'];
export type WatchesParts = Parameters<CreateWatches>[0];

/** Replaces some parts for the coordinator of watches only, and not for the rest of its node. */
export function withParts(replace: (parts: WatchesParts) => Partial<Record<keyof WatchesParts, unknown>>) {
  return (defaults: Strategies): Strategies => ({
    ...defaults,
    watches: (parts) => defaults.watches({ ...parts, ...(replace(parts) as Partial<WatchesParts>) }),
  });
}

type PollChanges = ReturnType<CreateWatches>['pollChanges'];

/** Wraps the function that answers the polls of feeds. */
export function withPolls(wrap: (poll: PollChanges) => PollChanges) {
  return (defaults: Strategies): Strategies => ({
    ...defaults,
    watches(parts) {
      const watches = defaults.watches(parts);
      watches.pollChanges = wrap(watches.pollChanges.bind(watches));
      return watches;
    },
  });
}

/** Hides from the coordinator of watches that a member has left, unless `isShown` is true for it. */
export function withFormerMembers(
  isShown: (former: string, state: TopologyState) => boolean,
): (defaults: Strategies) => Strategies {
  return withParts(({ topology }) => ({
    topology() {
      const real = topology();
      const { elastic } = real.state;
      const former = elastic?.former.filter((id) => isShown(id, real.state)) ?? [];
      const state = elastic === undefined ? real.state : { ...real.state, elastic: { ...elastic, former } };
      // Pretend that hidden members are still known, because a cursor that names an unknown member would also reset the watcher.
      const isHidden = (id: string): boolean => elastic?.former.includes(id) === true && !former.includes(id);
      const member = (id: string): ReturnType<typeof real.member> =>
        real.member(id) ?? (isHidden(id) ? state.members[0] : undefined);
      return new Proxy(real, {
        get(target, name) {
          if (name === 'member') return member;
          const field: unknown = name === 'state' ? state : Reflect.get(target, name);
          return typeof field === 'function' ? (field.bind(target) as unknown) : field;
        },
      });
    },
  }));
}
