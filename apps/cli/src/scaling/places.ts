/** Chooses where a server is added or removed, so that racks and zones stay equally large. */

/** A rack or a zone, with the members that it has or is about to get. */
export interface Place {
  readonly live: number;
  readonly down: number;
}

/**
 * Returns the place with the fewest live members. Among equals, one without dead members comes first: a newcomer cannot
 * take over the copies of a member that is down. A place whose several members are all down comes last: it has probably
 * failed, so no server would start there. And one that did would let healing remove the whole rack.
 */
export function emptiest<Each extends Place>(places: readonly Each[]): Each | undefined {
  const failed = ({ live, down }: Place): number => Number(live === 0 && down > 1);
  return places.toSorted((a, b) => failed(a) - failed(b) || a.live - b.live || a.down - b.down)[0];
}

/** Returns the place with the most live members; of equals, the last. */
export function fullest<Each extends Place>(places: readonly Each[]): Each | undefined {
  return places.toSorted((a, b) => a.live - b.live).at(-1);
}
