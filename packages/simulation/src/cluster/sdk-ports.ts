/** Runs the real client on a virtual machine. Each of its links has an address of its own, as a connection has a port. */
import type { ClientPorts, Link, LinkHandlers } from '@kv/client-sdk/core';
import { decodeFrame, type Hello } from '@kv/wire';
import type { Incarnation } from '../world/kernel/incarnation.ts';
import type { SeededRandom } from '../world/kernel/seeded-random.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { encodeGreeting, encodeHello, frameIn } from './greeted-frame.ts';
import type { SimulatedCluster } from './simulated-cluster.ts';

/** If a blocked link stops a hello, the hello is sent again after this time, as TCP would do. */
const resendAfterMs = 200;

/**
 * The machine must be running.
 * @param roundTripTo the delay of the hello of the node at an address
 */
export function sdkPorts(
  world: World,
  cluster: Pick<SimulatedCluster, 'nodes'>,
  machine: Machine,
  random: SeededRandom,
  roundTripTo: (address: string) => number = () => 0,
): ClientPorts {
  const timers = machine.timers();
  let links = 0;
  const open = (address: string, handlers: LinkHandlers): Link => {
    let greeting: Uint8Array | undefined;
    const lose = (): void => {
      if (endpoint.closed) return;
      world.network.detach(endpoint);
      handlers.closed('the link was lost');
    };
    const endpoint = machine.listen(`${machine.name}:${(links += 1)}`, {
      receive: (_from, packed) => handlers.received(frameIn(packed)),
      linkLost: lose,
    });
    const servingNode = () =>
      [...cluster.nodes.values()].find(({ config, ready }) => ready && config.address === address);
    // Simulated nodes do not reply to a hello, because each of their frames carries a hello. So this imitates the reply.
    const answerHello = (): void => {
      if (endpoint.closed) return;
      if (world.network.isBlocked(endpoint.address, address)) return void timers.set(resendAfterMs, answerHello);
      const node = servingNode()?.node;
      if (node === undefined) lose();
      else handlers.received(encodeHello(node.hello('node')));
    };
    timers.set(0, () => endpoint.closed || handlers.opened());
    return {
      send(frame) {
        if (greeting !== undefined) return world.network.send(endpoint, address, greeting, frame);
        greeting = encodeGreeting(decodeFrame(frame).message as Hello);
        afterGreeting(servingNode()?.machine.incarnation, () => timers.set(1 + roundTripTo(address), answerHello));
      },
      atEndOfTurn: (run) => void timers.set(0, run),
      close: () => world.network.detach(endpoint),
    };
  };
  return {
    clock: { wallMs: () => machine.wallClock.wallMs(), monotonicMs: () => world.now },
    timers,
    random: {
      next: () => random.next(),
      bytes: (count) => Uint8Array.from({ length: count }, () => random.integer(0, 255)),
    },
    transport: { open },
  };
}

/** Whenever `isLost` returns true, a link breaks instead of delivering a reply. */
export function losingReplies(ports: ClientPorts, isLost: () => boolean): ClientPorts {
  const open = (address: string, handlers: LinkHandlers): Link => {
    const received = (frame: Uint8Array): void => {
      if (decodeFrame(frame).message.type === 'hello' || !isLost()) return handlers.received(frame);
      link.close();
      handlers.closed('the link was lost');
    };
    const link = ports.transport.open(address, { ...handlers, received });
    return link;
  };
  return { ...ports, transport: { open } };
}

/** A node with a simulated CPU accepts a connection in one event-loop turn, and answers the hello at the end of the next turn. */
function afterGreeting(node: Incarnation | undefined, answer: () => void): void {
  if (node?.hasProcessor === true) node.run(() => node.run(() => node.run(answer, 'immediates')));
  else answer();
}
