/** What the kernel says about processes, all their threads included. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';

/**
 * `write_bytes` of `/proc/PID/io`: bytes of pages made dirty on behalf of a storage device, counted when they become
 * dirty, whether or not they have reached it yet. `undefined` where there is no such file (it is Linux's).
 */
export function readWriteBytes(pid: number | 'self' = 'self'): number | undefined {
  return readField(`/proc/${pid}/io`, /^write_bytes: (\d+)$/m);
}

/** The number of write system calls of another process since it began, to sockets too; `undefined` as above. */
export function readWriteCalls(pid: number): number | undefined {
  return readField(`/proc/${pid}/io`, /^syscw: (\d+)$/m);
}

/** The resident set of another process now, in bytes. */
export function readMemory(pid: number): number | undefined {
  const kibibytes = readField(`/proc/${pid}/status`, /^VmRSS:\s+(\d+) kB$/m);
  return kibibytes === undefined ? undefined : kibibytes * 1024;
}

/** The highest resident set of this process since it began, in bytes (`VmHWM`). */
export function readPeakMemory(): number | undefined {
  const kibibytes = readField('/proc/self/status', /^VmHWM:\s+(\d+) kB$/m);
  return kibibytes === undefined ? undefined : kibibytes * 1024;
}

/** Linux counts the processor time of a process in hundredths of a second, whatever its own clock does. */
const tickUs = 10_000;
/** Positions in `/proc/PID/stat`, after the name of the program. */
const statFields = { parent: 1, own: 11, kernel: 12, endedOwn: 13, endedKernel: 14 };

/** Processor time of another process since it began, its own and the kernel's for it; `undefined` as above. */
export function readProcessorTimeUs(pid: number): number | undefined {
  const [own, kernel] = [readStat(pid, statFields.own), readStat(pid, statFields.kernel)];
  return own === undefined || kernel === undefined ? undefined : (own + kernel) * tickUs;
}

/** Like {@link readProcessorTimeUs}, but only of the main thread. */
export function readMainThreadTimeUs(pid: number): number | undefined {
  const ns = readField(`/proc/${pid}/task/${pid}/schedstat`, /^(\d+)/);
  return ns === undefined ? undefined : ns / 1000;
}

/** Of several processes together, as above. */
export function sumProcessorTimeUs(pids: readonly number[]): number | undefined {
  const times = pids.map(readProcessorTimeUs);
  return times.includes(undefined) ? undefined : times.reduce<number>((sum, time) => sum + (time ?? 0), 0);
}

/** Like {@link sumProcessorTimeUs}, but with the children of the processes, running or ended. PostgreSQL works in its children. */
export function sumFamilyTimeUs(pids: readonly number[]): number | undefined {
  const running = existsSync('/proc') ? readdirSync('/proc').map(Number).filter(Number.isInteger) : [];
  const children = running.filter((pid) => pids.includes(readStat(pid, statFields.parent) ?? -1));
  // A child may end meanwhile. Its time then counts among that of the ended children, which is therefore read last.
  const childrenUs = children.reduce((sum, pid) => sum + (readProcessorTimeUs(pid) ?? 0), 0);
  const ended = pids.flatMap((pid) =>
    [statFields.endedOwn, statFields.endedKernel].map((at) => readStat(pid, at) ?? 0),
  );
  const ownUs = sumProcessorTimeUs(pids);
  return ownUs === undefined ? undefined : ownUs + childrenUs + ended.reduce((sum, ticks) => sum + ticks * tickUs, 0);
}

/** The name of the program stands in parentheses and may hold spaces, so the fields are counted from there. */
function readStat(pid: number, position: number): number | undefined {
  return readField(`/proc/${pid}/stat`, new RegExp(`^.*\\)(?: \\S+){${position}} (\\d+)`, 's'));
}

function readField(path: string, pattern: RegExp): number | undefined {
  try {
    const [, digits] = pattern.exec(readFileSync(path, 'utf8')) ?? [];
    return digits === undefined ? undefined : Number(digits);
  } catch {
    return undefined;
  }
}
