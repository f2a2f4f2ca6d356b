/** The set-up of tests of `kv backup` and `kv restore`. Call these functions at the top of a file or of a `describe`. */
import { randomUUID } from 'node:crypto';
import { mkdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, type KvClient } from '@kv/client-sdk';
import { TestCluster, type TestClusterOptions } from '@kv/node/testing';
import { beforeAll, beforeEach, vi } from 'vitest';

/** The fields are set while tests run. */
export interface Source {
  cluster: TestCluster;
  kv: KvClient;
}

/** Starts a cluster and a client for all tests, or for each. The commands find the cluster through `KV_URL`. */
export function useSource(options: TestClusterOptions, scope: 'all' | 'each' = 'all'): Source {
  const source = {} as Source;
  (scope === 'all' ? beforeAll : beforeEach)(async () => {
    source.cluster = await TestCluster.start(options);
    const url = `kv://127.0.0.1:${source.cluster.ports[0]}`;
    vi.stubEnv('KV_URL', url);
    source.kv = await connect(url);
    return async () => {
      await source.kv.close();
      await source.cluster.close();
      vi.unstubAllEnvs();
    };
  });
  return source;
}

/** Returns the path of a folder that is empty at the start of each test. */
export function useFolder(): string {
  const folder = join(tmpdir(), `kv-backup-${randomUUID()}`);
  beforeEach(() => {
    mkdirSync(folder);
    return () => rmSync(folder, { recursive: true });
  });
  return folder;
}
