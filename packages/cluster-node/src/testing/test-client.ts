/** Sends the frames of a client to a member of a test cluster. */
import { zeroStamp } from '@kv/quorum';
import { decodeFrame, encodeFrame, type Frame, type FrameHeader, type Message } from '@kv/wire';
import type { ClusterNode } from '../node/cluster-node.ts';
import type { TestCluster } from './test-cluster.ts';
import type { TestMember } from './test-member.ts';

/** Moves time until the answer arrives. */
export async function askAsClient(
  cluster: TestCluster,
  at: TestMember,
  message: Message,
  more: Partial<FrameHeader> = {},
): Promise<Frame> {
  const node = at.node as ClusterNode;
  const header = {
    operationId: 1,
    epoch: node.topology.epoch,
    keyspaceId: 1,
    deadlineMs: 0,
    stamp: zeroStamp,
    ...more,
  };
  const answers: Frame[] = [];
  node.serve(encodeFrame(header, message), (frame, left) => {
    answers.push(decodeFrame(frame.slice()));
    left();
  });
  await cluster.elapseUntil(() => answers.length > 0);
  return answers[0] as Frame;
}
