/** Names that only the packages of this workspace use. They may change in any release. */
export { stringEntry } from './values/entries.ts';
export { hashEntry } from './values/hash.ts';
