#!/usr/bin/env node
/** The process of the command `kv`. */
import { main } from './main.ts';

// No top-level await: the bundle's lazy chunks import from this one, and would wait for it for ever.
void main(process.argv.slice(2), process.argv[1] ?? '').then((exitCode) => {
  if (exitCode !== undefined) process.exitCode = exitCode;
});
