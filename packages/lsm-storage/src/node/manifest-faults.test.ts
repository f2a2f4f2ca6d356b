// @module-tag thorough
import { constants } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { fileError } from './system/file-errors.ts';
import { runScript } from './testing/child-process.ts';
import { faultyEnvironment, whyNoFaultyDisk, writeEmptyPlan } from './testing/faulty-disk.ts';
import { temporaryDirectory } from './testing/temporary-directory.ts';

const SCRIPT = join(import.meta.dirname, 'testing/manifest-faults-process.ts');

describe('what a disk does to a manifest', () => {
  it('is a full disk when a quota is used up, for which Node has no name', () => {
    const error = Object.assign(new Error('unknown error'), { code: 'UNKNOWN', errno: -constants.errno.EDQUOT });
    expect(fileError(error, 'writing')).toMatchObject({ code: 'DISK_FULL', message: 'writing failed: EDQUOT' });
  });

  it.skipIf(whyNoFaultyDisk() !== undefined)(
    'is told apart: a shortage passes, a log that is not durable is refused',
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
