/** A reporter for Vitest that writes how long each file took. The JSON reporter leaves out imports and `beforeAll`, where clusters start. */
import { writeFileSync } from 'node:fs';
import { relative } from 'node:path';
import { root } from './places.mjs';

export default class FileTimes {
  /** @param {readonly import('vitest/node').TestModule[]} modules */
  onTestRunEnd(modules) {
    /** @type {import('./results.mjs').FileTime[]} */
    const times = modules.map((module) => {
      const { collectDuration, duration } = module.diagnostic();
      return { file: relative(root, module.moduleId), ms: collectDuration + duration };
    });
    writeFileSync(String(process.env['KV_FILE_TIMES']), JSON.stringify(times));
  }
}
