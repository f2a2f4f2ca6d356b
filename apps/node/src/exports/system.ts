/** Small parts without dependencies that the command `kv` shares with the node. They load in a few milliseconds. */
export { askNode, type NodeAnswer, type NodeRequest } from '../network/ask-node.ts';
export { splitAddress } from '../config/listen-address.ts';
export { decodeSavedAscii, readPem } from '../base/saved-text.ts';
export { withoutEcho } from '../system/signals.ts';
