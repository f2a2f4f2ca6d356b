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
  return listMatching(folder, new RegExp(`tags: .*'${tag}'|@module-tag\\s${tag}`));
}

/**
 * @param {string} folder of a project
 * @returns {string[]} the files whose module tag leaves all their tests out of the quick run, relative to the folder
 */
export function listLongFiles(folder) {
  return listMatching(folder, /^\/\/ @module-tag (thorough|soak)$/m);
}

/**
 * @param {string} folder of a project
 * @returns {string[]} the files that name a loopback address which macOS lacks, relative to the folder
 */
export function listLoopbackFiles(folder) {
  return listMatching(folder, /127\.0\.0\.(?![01]\b)[\d$]|secondLoopback/);
}

/** @param {string} folder @param {RegExp} pattern */
function listMatching(folder, pattern) {
  return readdirSync(join(root, folder, 'src'), { recursive: true, encoding: 'utf8' })
    .map((file) => `src/${file}`)
    .filter((file) => /\.test\.tsx?$/.test(file) && pattern.test(readFileSync(join(root, folder, file), 'utf8')));
}
