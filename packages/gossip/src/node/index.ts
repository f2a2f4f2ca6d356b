/**
 * A ready-to-use member that gossips over UDP, for Node.js.
 *
 * ```ts
 * await using member = await startMember({ id: 'b', seeds: ['127.0.0.1:7946'] });
 * member.on('up', ({ id }) => console.log(`${id} is up`));
 * ```
 *
 * @packageDocumentation
 */
export type { MemberInfo, MemberWarning, UdpMemberEvents } from './member-events.ts';
export type { UdpMemberOptions } from './member-options.ts';
export { startMember, type UdpMember } from './udp-member.ts';
