// @module-tag thorough
import { constants } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { fileError } from './system/file-errors.ts';
import { runScript } from './testing/child-process.ts';
import { faultyEnvironment, whyNoFaultyDisk, writeEmptyPlan } from './testing/faulty-disk.ts';
import { temporaryDirectory } from './testing/temporary-directory.ts';

const SCRIPT = join(import.meta.dirname, 'testing/manifest-faults-process.ts');

describe('disk faults under a manifest', () => {
  it('fileError reports an exhausted quota as DISK_FULL, although Node has no name for EDQUOT', () => {
    const error = Object.assign(new Error('unknown error'), { code: 'UNKNOWN', errno: -constants.errno.EDQUOT });
    expect(fileError(error, 'writing')).toMatchObject({ code: 'DISK_FULL', message: 'writing failed: EDQUOT' });
  });

  it.skipIf(whyNoFaultyDisk() !== undefined)(
    'the store recovers from a lack of space or descriptors, and does not open if the write-ahead log cannot be synced',
    async () => {
      await using directory = await temporaryDirectory();
      const plan = `${directory.path}.plan`;
      writeEmptyPlan(plan);
      const environment = faultyEnvironment(directory.path, directory.path, plan);
      const { code, lines } = await runScript(SCRIPT, [join(directory.path, 'store')], {
        environment,
        timeout: 60_000,
      });
      expect([code, lines]).toEqual([
        0,
        [
          ...['DISK_FULL', 'DISK_FULL', 'open', 'copied', 'IO_ERROR'],
          ...['DISK_FULL', 'reserve given up', 'opened by its reserve', 'TOO_MANY_FILES', 'there'],
        ],
      ]);
    },
  );
});
