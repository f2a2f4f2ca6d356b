/**
 * One member of a cluster that gossips over UDP. Start it in three terminals, and stop one:
 *
 *     npm run example -- gossip a 7501
 *     npm run example -- gossip b 7502 7501
 *     npm run example -- gossip c 7503 7501
 *
 * The arguments are its name, its port, and the ports of its seeds. It does not authenticate senders, so it stays on
 * loopback.
 */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type GossipEffect, Gossiper, type GossipMessage } from '@kv/gossip';

interface Datagram {
  readonly from: string;
  readonly message: GossipMessage;
}

const host = '127.0.0.1';
const tickMs = 200;
const [id = 'a', port = '7501', ...seeds] = process.argv.slice(2);

const socket = createSocket('udp4').bind(Number(port), host);
await once(socket, 'listening');
const address = String(socket.address().port);
console.log(`${id} listens on port ${address}`);

// The generation must rise at each start, and be on disk before other members hear of it.
const generationFile = join(tmpdir(), `gossip-${id}.generation`);
const generation = existsSync(generationFile) ? Number(readFileSync(generationFile, 'utf8')) + 1 : 1;
writeFileSync(generationFile, String(generation), { flush: true });

const gossiper = new Gossiper({ random: { next: Math.random } }, { id, address, clusterId: 'demo', generation, seeds });

socket.on('message', (bytes, sender) => {
  try {
    const { from, message } = JSON.parse(bytes.toString()) as Datagram;
    for (const effect of gossiper.receive(from, message, performance.now())) apply(effect, sender.port);
  } catch (error) {
    console.error(`dropped a datagram from port ${sender.port}: ${(error as Error).name}`);
  }
});

setInterval(() => {
  for (const effect of gossiper.tick(performance.now())) apply(effect);
}, tickMs);

/** @param replyPort gets the reply to a sender whose address is not known yet */
function apply(effect: GossipEffect, replyPort?: number): void {
  if (effect.type === 'send') {
    const datagram: Datagram = { from: id, message: effect.message };
    socket.send(JSON.stringify(datagram), Number(effect.address ?? replyPort), host);
  } else if (effect.type === 'generation-conflict') {
    console.error(`a later process has the name ${id}`);
    process.exit(1);
  } else if ('member' in effect) {
    console.log(`${effect.type} ${effect.member.id}`);
  }
}
