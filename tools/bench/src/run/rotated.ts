/** The order of the systems in the round with this index. Each round begins with the next system, so that none is always first. */
export function rotated<System>(systems: readonly System[], round: number): System[] {
  const first = round % systems.length;
  return [...systems.slice(first), ...systems.slice(0, first)];
}
