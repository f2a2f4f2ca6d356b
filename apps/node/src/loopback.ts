/** Serves a member that an application runs in its own process: frames, HTTP, backups and the dashboard, on 127.0.0.1 only. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { type ClusterNode, defaultOptions, type Log, RequestError } from '@kv/cluster-node';
import { KeptLog } from './backups/kept-log.ts';
import { LastBackup } from './backups/last-backup.ts';
import { StorageCopy } from './backups/storage-copy.ts';
import { Problem } from './base/problem-details.ts';
import { FrameServer } from './fronts/frames/frame-server.ts';
import { createHttpApp } from './fronts/http/app.ts';
import { HttpServer } from './fronts/http/http-server.ts';
import { WebSocketFront } from './fronts/frames/web-socket-front.ts';
import { asksForWebSocket } from './network/upgrade.ts';

export interface LoopbackOptions {
  /** 0 picks a free port. */
  readonly port: number;
  /** The folder of the member's storage. */
  readonly data: string;
  /** Returns undefined while the member is stopped. */
  readonly member: () => ClusterNode | undefined;
  readonly log: Log;
}

export interface LoopbackFront {
  /** `host:port`. */
  readonly address: string;
  /** Serves frames for the member that runs now, and ends the connections to an earlier member. */
  follow(): void;
  close(): Promise<void>;
}

const host = '127.0.0.1';
const whyMembersAreFixed = 'a store of openKv has one node: for a cluster, close it and run kv start --data DIR';

/** @throws the error of the system if the port cannot be bound */
export async function serveOnLoopback({ port, data, member, log }: LoopbackOptions): Promise<LoopbackFront> {
  const serving = (): ClusterNode => {
    const running = member();
    if (running === undefined) throw new RequestError('NOT_READY', 'this node is stopped');
    return running;
  };
  const copy = new StorageCopy(data, () => serving().copies);
  let frames = frameServer(() => undefined);
  const app = createHttpApp({
    member: serving,
    status: () => member()?.status(),
    durations: () => member()?.durations,
    waits: () => member()?.traffic.waits,
    keyspaceTotals: () => member()?.traffic.totals(),
    connections: () => frames.connections,
    nameOf: (id) => member()?.topology.member(id)?.name ?? id,
    maxValueBytes: defaultOptions.maxValueBytes,
    keptLog: new KeptLog(data, serving),
    lastBackup: new LastBackup(data),
    loopbackAddresses: () => [],
    ...{ copy, log, whyMembersAreFixed },
  });
  const webSockets = new WebSocketFront({
    frames: { take: (...given) => frames.take(...given), turnAway: (...given) => frames.turnAway(...given) },
    ...{ allowed: [], isCertified: false, members: () => [] },
  });
  const { server } = new HttpServer({
    ...{ app, log, keepsGlobals: true },
    upgrade: (socket, head, incoming) =>
      asksForWebSocket(incoming) ? webSockets.upgrade(incoming, socket, head) : frames.upgrade(socket, head),
  });
  const close = async (): Promise<void> => {
    frames.close();
    server.close();
    server.closeAllConnections();
    await copy.remove();
  };
  try {
    await copy.remove();
    await once(server.listen({ host, port }), 'listening');
  } catch (error) {
    await close();
    throw error;
  }
  const follow = (): void => {
    frames.close();
    frames = frameServer(member);
    if (member() === undefined) frames.refuse();
  };
  return { address: `${host}:${(server.address() as AddressInfo).port}`, follow, close };
}

function frameServer(member: LoopbackOptions['member']): FrameServer {
  return new FrameServer({
    member,
    met({ role }) {
      if (role === 'node') throw new Problem('NOT_SUPPORTED', whyMembersAreFixed);
    },
    heard: () => undefined,
    faults: { report: () => undefined },
  });
}
