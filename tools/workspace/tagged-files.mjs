/** Finds test files by their text, so that Vitest need not import the others. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './places.mjs';

/**
 * @param {string} folder of a project
 * @param {'thorough' | 'soak'} tag
 * @returns {string[]} the files that give the tag to a test, relative to the folder
 */
export function listTaggedFiles(folder, tag) {
  const pattern = new RegExp(`tags: .*'${tag}'|@module-tag\\s${tag}`);
  return readdirSync(join(root, folder, 'src'), { recursive: true, encoding: 'utf8' })
    .map((file) => `src/${file}`)
    .filter((file) => /\.test\.tsx?$/.test(file) && pattern.test(readFileSync(join(root, folder, file), 'utf8')));
}
