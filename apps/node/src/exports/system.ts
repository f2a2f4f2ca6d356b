/** Small parts without dependencies that the command `kv` shares with the node. They load in a few milliseconds. */
export { askNode, type NodeAnswer, type NodeRequest } from '../ask-node.ts';
export { splitAddress } from '../listen-address.ts';
export { decodeSavedAscii, readPem } from '../saved-text.ts';
export { withoutEcho } from '../system/signals.ts';
