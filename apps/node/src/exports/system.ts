/** Small parts without dependencies that the command `kv` shares with the node. They load in a few milliseconds. */
export { decodeSavedAscii, readPem } from '../base/saved-text.ts';
export { withoutEcho } from '../system/signals.ts';
