#!/usr/bin/env node
/** The executable `kv`. It must parse on Node 14, so that an old Node gets a message instead of a SyntaxError. */
const required = require('#manifest').engines.node.replace('>=', '');

if (process.versions.node.localeCompare(required, 'en', { numeric: true }) < 0) {
  const reason = `Node ${process.versions.node} is too old: this needs Node ${required} or newer.`;
  console.error(`${reason} Install one from https://nodejs.org and try again.`);
  process.exitCode = 1;
} else {
  // This process may become a node, which reads the disk through libuv's thread pool. The pool's size is fixed at its first use, and
  // loading an ES module is such a use. So only CommonJS can set it.
  if (process.env['UV_THREADPOOL_SIZE'] === undefined) process.env['UV_THREADPOOL_SIZE'] = '40';
  void import('./kv.js');
}
