/** Connects a founder to its data folder, and over HTTP to the other founders. */
import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import type { SecureContextOptions } from 'node:tls';
import { requestJson } from '@kv/admin-client';
import type { Log } from '@kv/cluster-node';
import { z } from 'zod';
import { Founder } from './founder.ts';
import { foundingPath, type FoundingRecord, foundingViewSchema, readFounding, writeFounding } from './founding-file.ts';
import { releaseHeaders } from './older-node.ts';

const pauseMs = 250;
const answerWithinMs = 3000;
const problemSchema = z.object({ code: z.string(), detail: z.string() });

interface FounderOptions {
  readonly data: string;
  readonly clusterId: string;
  /** True if the member may start on an empty folder without asking the other founders. */
  readonly create: boolean;
  readonly tls: () => SecureContextOptions | undefined;
  readonly log: Log;
}

/** @throws StartError FOLDER_UNAVAILABLE */
export function openFounder({ data, clusterId, create, tls, log }: FounderOptions): Founder {
  const stored = readFounding(data);
  // A member that starts, or has started, with `--create` skips the founding rounds, so it needs no ticket.
  const isFounded = stored.founding === undefined && (create || existsSync(join(data, 'identity.json')));
  return new Founder(isFounded ? {} : stored, {
    store: (record) => writeFounding(data, record),
    ask: ({ address }) => askFounder(address, clusterId, tls()),
    drawId: randomUUID,
    pause: () => setTimeout(pauseMs),
    log,
  });
}

async function askFounder(address: string, clusterId: string, tls?: SecureContextOptions): Promise<FoundingRecord> {
  const { status, body } = await requestJson(address, {
    method: 'GET',
    path: foundingPath,
    headers: releaseHeaders(),
    tls,
    timeoutMs: answerWithinMs,
  });
  const problem = problemSchema.safeParse(body).data;
  const answer = foundingViewSchema.safeParse(body).data;
  if (answer === undefined) throw new Error(problem?.detail ?? `${address} answers ${status}`);
  if (answer.clusterId !== clusterId) throw new Error(`${address} belongs to cluster ${answer.clusterId}`);
  return answer;
}
