#!/usr/bin/env -S -u NODE_OPTIONS node
/**
 * `kv-health [HOST:PORT]` in the image: exits with 0 if the node serves. It runs every few seconds, so it loads nothing but TLS, and no
 * preloaded module. It sends no secret, so it needs no certificates. Docker ends it if it takes too long.
 */
const address = process.argv[2] ?? '127.0.0.1:7400';

/** @param {string} reason */
function fail(reason) {
  console.error(`${address} does not serve: ${reason}`);
  process.exitCode = 1;
}

// The empty list saves the time to read the system's authorities.
require('node:https')
  .get(`https://${address}/readyz`, { agent: false, ca: [], rejectUnauthorized: false }, (response) => {
    let body = '';
    response.on('data', (part) => (body += part));
    response.on('close', () => response.statusCode === 200 || fail(body));
  })
  .on('error', ({ message }) => fail(message));
