/**
 * The deployable node: HTTP API, sockets, files, configuration and lifecycle. `main.ts` is the process. This module is
 * for programs that run a node in their own process.
 * @packageDocumentation
 */
export { type NodeEvents, type RunningNode, startNode } from './compose.ts';
export { type Config, ConfigError, readConfig } from './config/config.ts';
