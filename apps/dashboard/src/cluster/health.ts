/** Says in words how the cluster is, and what may still fail. */
import { describeCrowdedServers, describeIdleCores } from '@kv/admin-client';
import type { Status } from '../api/types.ts';
import { asSentence, formatDuration, formatNames, plural } from '../base/format.ts';
import type { Member } from './members.ts';

export type Tone = 'good' | 'warning' | 'bad';

export interface Health {
  readonly tone: Tone;
  readonly headline: string;
  readonly outlook: string;
  /** Other things that need an operator. */
  readonly warnings: readonly string[];
}

/** The banner gives reasons for this many members. */
const maxNamed = 5;
const soonMs = 14 * 86_400_000;

export function healthOf(status: Status, members: readonly Member[], nowMs: number): Health {
  const away = members.filter(({ state }) => state !== 'up');
  const warnings = warningsOf(status, members, nowMs);
  const isFine = away.length === 0 && warnings.length === 0;
  const tone = status.canLose.availability < 0 ? 'bad' : isFine ? 'good' : 'warning';
  return { tone, headline: headlineOf(status, members, away), outlook: outlookOf(status, members, away), warnings };
}

function headlineOf({ dataCentres = [] }: Status, members: readonly Member[], away: readonly Member[]): string {
  if (away.length === 0) return members.length === 1 ? 'The only node is up.' : `All ${members.length} nodes are up.`;
  const dark = dataCentres.filter(({ reachable }) => !reachable).map(({ name }) => name);
  if (away.every(({ dataCentre = '' }) => dark.includes(dataCentre)))
    return dark.length === 1
      ? `Data centre ${dark[0]} is unreachable.`
      : `Data centres ${formatNames(dark)} are unreachable.`;
  const names = formatNames(away.map(({ name }) => name));
  if (away.every(({ state }) => state === 'stepped-back'))
    return `${names} ${away.length === 1 ? 'has' : 'have'} stepped back.`;
  if (away.every(({ state }) => state === 'down' || state === 'stepped-back'))
    return `${names} ${away.length === 1 ? 'is' : 'are'} down.`;
  return `${names} ${away.length === 1 ? 'does' : 'do'} not answer.`;
}

function outlookOf(
  { brokenLinks, canLose, keyspaces, dataCentres = [] }: Status,
  members: readonly Member[],
  away: readonly Member[],
): string {
  const isDark = dataCentres.some(({ reachable }) => !reachable);
  if (canLose.availability < 0 && isDark && keyspaces.some(({ writeLevel }) => writeLevel.startsWith('local-')))
    return 'Keyspaces at local levels need only the replicas in their own data centre. Requests to other keyspaces can fail.';
  if (canLose.data < 0) return 'Some keys have no replica on a node that is up.';
  if (canLose.availability < 0 && (canLose.reads ?? -1) >= 0 && brokenLinks !== undefined)
    return 'No node can write to a majority of the replicas of some keys, so requests for them can fail.';
  if (canLose.availability < 0 && (canLose.reads ?? -1) >= 0)
    return 'Too few replicas of some keys have disk space, so writes to them can fail.';
  if (canLose.availability < 0)
    return 'Some keys have lost the majority of their replicas, so requests for them can fail.';
  // `canLose` still counts silent members as alive.
  const silent = away.filter(({ state }) => state === 'silent').length;
  const spare = canLose.availability - silent;
  // Damage never takes `canLose` below 0, although the damaged keys may also have a copy on a member that is away.
  const mayOverlap = away.length > 0 && members.some(({ health }) => health?.problems?.includes('damaged'));
  if (spare < (mayOverlap ? 1 : 0)) return 'Some keys may have lost the majority of their replicas.';
  const more = away.length > 0 ? 'more ' : '';
  if (spare === 0) return `Every key is available, but one ${more}failure could make some unavailable.`;
  // The nodes of a server with two replicas count as racks of their own.
  const survivesRack = canLose.rack?.availability && canLose.server === undefined;
  const domain = canLose.dataCentre?.availability ? 'data centre' : survivesRack ? 'rack' : undefined;
  const whole = domain === undefined || silent > 0 ? '' : `, or a whole ${domain},`;
  return `Every key stays available if ${spare === 1 ? `one ${more}node${whole} fails` : `${spare} ${more}nodes${whole} fail`}.`;
}

function warningsOf(status: Status, members: readonly Member[], nowMs: number): string[] {
  const { name, ready, insecure, healing, healingOff, certificateExpires } = status;
  const validForMs = certificateExpires === undefined ? Infinity : Date.parse(certificateExpires) - nowMs;
  const crowded = members.filter(({ figures: { disk } = {} }) => disk !== undefined && disk.free < disk.total / 20);
  const overloaded = members.filter(({ health }) => health?.overloaded).map((member) => member.name);
  const hasHotKey = members.some(({ health }) => health?.hotKey);
  const idle = describeIdleCores(status.idleCores, hasHotKey ? [] : overloaded);
  return [
    !ready &&
      members.every((member) => member.name !== name || member.state !== 'stepped-back') &&
      `${name} does not serve requests yet.`,
    insecure && `${name} runs with --insecure: everybody who reaches it can change all data.`,
    healingOff !== undefined && `Healing is off on ${name}: ${healingOff}.`,
    ...members
      .flatMap((member) => (member.health?.reason ? [`${member.name}: ${member.health.reason}.`] : []))
      .slice(0, maxNamed),
    ...describeBrokenLinks(status),
    overloaded.length > 0 &&
      `${formatNames(overloaded)} ${overloaded.length === 1 ? 'is' : 'are'} overloaded: requests wait for CPU time. Send fewer, or add ${idle.length > 0 ? 'nodes' : 'servers'}.`,
    ...[...idle, ...describeCrowdedServers(status.canLose.server)].slice(0, maxNamed).map(asSentence),
    ...(status.dataCentres ?? []).map(
      ({ name: centre, reachable, behind }) => reachable && behind && `Data centre ${centre} lacks recent writes.`,
    ),
    ...members.flatMap(describeCatchingUp).slice(0, maxNamed),
    ...(healing?.members ?? [])
      .slice(0, maxNamed)
      .map((down) => `${down.name} has been down for ${formatDuration(down.downForMs)}: ${down.because}.`),
    status.erasure?.isOverdue && 'The erasure of deleted values is overdue.',
    crowded.length > 0 && `Less than 5 % of the disk is free on ${formatNames(crowded.map((member) => member.name))}.`,
    validForMs <= 0 && `The certificate of ${name} has expired.`,
    validForMs > 0 && validForMs < soonMs && `The certificate of ${name} expires in ${formatDuration(validForMs)}.`,
    ...(status.expiring ?? []).map(({ kind, name: holder, expires }) => {
      const left = formatDuration(Math.max(0, Date.parse(expires) - nowMs));
      return `The ${kind === 'token' ? 'token' : 'certificate of client'} ${holder} expires in ${left}.`;
    }),
  ].filter((warning) => typeof warning === 'string');
}

/** One sentence for each node and cause. */
function describeBrokenLinks({ brokenLinks = [] }: Status): string[] {
  const firsts = brokenLinks.filter(
    ({ from, cause }, at) => brokenLinks.findIndex((link) => link.from === from && link.cause === cause) === at,
  );
  const named = firsts.slice(0, 2 * maxNamed).map(({ from, cause }) => {
    const peers = brokenLinks.flatMap((link) => (link.from === from && link.cause === cause ? link.to : [])).join(', ');
    return cause === 'large-frames'
      ? `${from} cannot send large messages to ${peers}. Check the MTU of the path between them, or run sysctl net.ipv4.tcp_mtu_probing=1 on their servers.`
      : `${from} cannot talk to ${peers}. Check the network and the firewall between them.`;
  });
  return firsts.length > named.length
    ? [...named, 'More nodes cannot reach each other: kv status lists them all.']
    : named;
}

function describeCatchingUp({ name, figures }: Member): string[] {
  if (figures?.catchingUp === undefined) return [];
  const { hints, ranges } = figures.catchingUp;
  const left = [
    ...(hints === 0 ? [] : [`${plural(hints, 'hint')} to receive`]),
    ...(ranges === 0 ? [] : [`${plural(ranges, 'range')} to compare`]),
  ];
  return [`${name} is catching up: ${left.join(' and ')}.`];
}
