#!/usr/bin/env node
/**
 * The installed command `kv` begins here, because it may run a node. A node reads the disk through libuv's thread pool, whose size is
 * fixed at its first use. Loading an ES module is such a use, so only CommonJS can still set it.
 */
process.env['UV_THREADPOOL_SIZE'] ??= '40';
const command = './kv.js';
void import(command);
