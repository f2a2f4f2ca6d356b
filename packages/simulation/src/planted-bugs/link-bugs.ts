/** Bugs in how nodes keep their connections, in what they say about broken ones, and in how they serve beside them. */
import { defaultStrategies } from '@kv/cluster-node';
import { type LinkEvents, PeerLink, type PeerLinkPorts } from '@kv/cluster-node/internal';
import { decodeFrame, features } from '@kv/wire';
import type { PlantedBug } from '../scenario/planted-bug.ts';

/** Makes links whose connections report other events. */
function changing(change: (events: LinkEvents) => Partial<LinkEvents>): (ports: PeerLinkPorts) => PeerLink {
  return (ports) => new PeerLink({ ...ports, dial: (events) => ports.dial({ ...events, ...change(events) }) });
}

export const anyFrameProvesLink: PlantedBug = {
  name: 'any-frame-proves-link',
  wrong: 'keeps a dead connection while frames of the peer arrive on the other one',
  peerLink: changing((events) => ({
    opened: (theirs) => events.opened({ ...theirs, features: theirs.features & ~features.release10 }),
  })),
};

export const slowLinkIsDead: PlantedBug = {
  name: 'slow-link-is-dead',
  wrong: 'takes only the arrival of a whole frame for progress',
  peerLink: (ports) =>
    new PeerLink({
      ...ports,
      dial: (events) => {
        const frameEnds = [0];
        const acknowledged = (count: number): void =>
          events.acknowledged(frameEnds.findLast((end) => end <= count) ?? 0);
        const connection = ports.dial({ ...events, acknowledged });
        const send = connection.send.bind(connection);
        connection.send = (frame) => {
          frameEnds.push((frameEnds.at(-1) ?? 0) + frame.length);
          send(frame);
        };
        return connection;
      },
    }),
};

export const keepsLinksToItself: PlantedBug = {
  name: 'keeps-links-to-itself',
  wrong: 'names only the broken links that it has found itself',
  memberFrame: (frame) => (decodeFrame(frame).message.type === 'broken-links' ? undefined : frame),
};

export const overlooksLargeFrames: PlantedBug = {
  name: 'overlooks-large-frames',
  wrong: 'calls a link sound if its connections open, although each stalls at a large frame',
  peerLink: (ports) =>
    new (class extends PeerLink {
      override get trouble(): PeerLink['trouble'] {
        return super.trouble === 'large-frames' ? undefined : super.trouble;
      }
    })(ports),
};

export const marginIgnoresLinks: PlantedBug = {
  name: 'margin-ignores-links',
  wrong: 'says that any node can fail while it hears of all nodes',
  opened: (node) => {
    const status = node.status.bind(node);
    node.status = () => {
      const { canLose, ...rest } = status();
      return { ...rest, canLose: { ...canLose, availability: canLose.reads ?? canLose.availability } };
    };
  },
};

export const fallbacksOverruleOwners: PlantedBug = {
  name: 'fallbacks-overrule-owners',
  wrong: 'lets fallbacks call a key absent at a node that is cut off from its owners',
  strategies: (defaults) => ({ ...defaults, needsOwner: () => false }),
};

export const writesWithoutLinks: PlantedBug = {
  name: 'writes-without-links',
  wrong:
    'takes a request although it is cut off from too many owners, and so stores sibling writes that it cannot finish',
  strategies: (defaults) => ({
    ...defaults,
    reach: (parts) => Object.assign(defaultStrategies.reach(parts), { lacksQuorum: () => false }),
  }),
};
