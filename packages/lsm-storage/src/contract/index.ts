/**
 * The suites that an implementation of the engine's ports must pass, and a file system that can lose power.
 *
 *     import { describe, expect, it } from 'vitest';
 *     fileSystemContract({ describe, it, expect }, () => ({ subject: new CrashableFileSystem() }));
 *
 * @packageDocumentation
 */
export { codecContract } from './codec-contract.ts';
export {
  CrashableFileSystem,
  PowerLossError,
  type DiskCall,
  type DiskFate,
  type DiskObserver,
  type DiskOperation,
} from './crashable-file-system.ts';
export { fileSystemContract } from './file-system-contract.ts';
export { jobsContract, rehearse } from './jobs-contract.ts';
export { manifestContract, type ManifestHome } from './manifest-contract.ts';
export { MemoryManifest } from './memory-manifest.ts';
export type { Matchers, Subject, SubjectFactory, TestPrimitives } from './primitives.ts';
export { Survival } from './survival.ts';
export { seededRandom, type Random } from './random.ts';
