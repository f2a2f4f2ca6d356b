/** Runs before each test file, and restores plain Uint8Arrays. An earlier `openStorage` switches the whole process to Buffers. */

import { accelerateAllocation } from '../core/index.ts';

accelerateAllocation((length) => new Uint8Array(length));
