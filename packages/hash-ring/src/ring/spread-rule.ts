/**
 * How the copies of a partition are spread: over distinct servers, and evenly over racks. Racks are used in rounds. A
 * rack that already holds a copy is skipped while another rack of the zone holds fewer and has a server left. With at
 * least as many racks as copies, no two copies share a rack. With R racks and N copies, no rack holds more than ceil(N
 * / R) if the others have enough servers.
 *
 * So each rack contributes its first `least` distinct servers of the walk, and the zone's `extra` copies go to the
 * racks whose next distinct server comes first. This holds in any order of arrival, so one pass over the ring is
 * enough.
 */
import { type Copies, zoneCounts } from './copies.ts';
import type { Server } from './server.ts';

export interface SpreadRule {
  /** The rack of each server; -1 if the server takes no part. */
  readonly rackOf: Int32Array;
  /** The minimum number of copies of a partition in each rack. A rack holds at most one more. */
  readonly least: Int32Array;
  readonly rackZone: Int32Array;
  /** For each zone, the number of copies that remain after each of its racks has got its minimum (`least`). */
  readonly extra: Int32Array;
  /** The number of copies of a partition in all zones together. It is less than requested if there are too few servers. */
  readonly length: number;
}

/** @param takesPart false for a server that owns no virtual node, so that no walk can meet it */
export function spreadRule(
  servers: readonly Server[],
  copies: Copies,
  takesPart: (index: number) => boolean,
): SpreadRule {
  const zones = zoneCounts(copies);
  const rackOf = new Int32Array(servers.length).fill(-1);
  const names = new Map<string, number>();
  const sizes: number[] = [];
  const rackZone: number[] = [];
  servers.forEach((server, index) => {
    const zone = zones.findIndex((each) => each.dataCentre === undefined || each.dataCentre === server.dataCentre);
    if (zone < 0 || !takesPart(index)) return;
    const name = JSON.stringify(server.rack === undefined ? [server.id] : [server.dataCentre ?? null, server.rack]);
    const rack = names.get(name) ?? names.size;
    if (rack === names.size) {
      names.set(name, rack);
      sizes.push(0);
      rackZone.push(zone);
    }
    sizes[rack] = (sizes[rack] ?? 0) + 1;
    rackOf[index] = rack;
  });
  return rounds(
    { rackOf, rackZone: Int32Array.from(rackZone) },
    sizes,
    zones.map((zone) => zone.copies),
  );
}

function rounds(
  map: Pick<SpreadRule, 'rackOf' | 'rackZone'>,
  sizes: readonly number[],
  counts: readonly number[],
): SpreadRule {
  const least = new Int32Array(sizes.length);
  const extra = new Int32Array(counts.length);
  let length = 0;
  counts.forEach((asked, zone) => {
    const inZone = sizes.map((size, rack) => (map.rackZone[rack] === zone ? size : 0));
    const copies = Math.min(asked, sum(inZone));
    const within = (round: number): number => sum(inZone.map((size) => Math.min(size, round)));
    let round = 0;
    while (round < copies && within(round + 1) <= copies) round++;
    inZone.forEach((size, rack) => {
      if (map.rackZone[rack] === zone) least[rack] = Math.min(size, round);
    });
    extra[zone] = copies - within(round);
    length += copies;
  });
  return { ...map, least, extra, length };
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
