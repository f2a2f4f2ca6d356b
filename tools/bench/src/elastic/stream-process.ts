/**
 * One end of the bare program that a join is measured against. The sender reads files and writes them to a socket. The receiver writes
 * each of them to a new file and syncs it. Both take a CRC-32 of all bytes, and do nothing else.
 */
import { once } from 'node:events';
import { closeSync, fdatasyncSync, openSync, readSync, writeSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { crc32 } from 'node:zlib';

export interface StreamedFile {
  readonly path: string;
  /** At least 1. */
  readonly bytes: number;
}

export interface StreamJob {
  /** The files that the sender reads, or that the receiver makes. */
  readonly files: readonly StreamedFile[];
  /** The port of the sender; absent: this process is the sender. */
  readonly port?: number;
}

/** The sender tells its port first. Both tell their result at the end. */
export type StreamMessage = { readonly port: number } | { readonly checksum: number; readonly processorUs: number };

const buffer = Buffer.allocUnsafe(1024 * 1024);

async function send({ files }: StreamJob): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  process.send?.({ port: (server.address() as AddressInfo).port } satisfies StreamMessage);
  const [socket] = (await once(server, 'connection')) as [Socket];
  let checksum = 0;
  for (const { path } of files) {
    const file = openSync(path, 'r');
    for (let length; (length = readSync(file, buffer)) > 0;) {
      const chunk = buffer.subarray(0, length);
      checksum = crc32(chunk, checksum);
      await new Promise((written) => socket.write(chunk, written));
    }
    closeSync(file);
  }
  await once(socket.end(), 'finish');
  return checksum;
}

async function receive({ files }: StreamJob, port: number): Promise<number> {
  const next = files.values();
  let [checksum, file, left] = [0, 0, 0];
  const store = (length: number): boolean => {
    checksum = crc32(buffer.subarray(0, length), checksum);
    for (let at = 0; at < length;) {
      if (left === 0) {
        const { path, bytes } = next.next().value as StreamedFile;
        [file, left] = [openSync(path, 'wx'), bytes];
      }
      const written = writeSync(file, buffer, at, Math.min(left, length - at));
      at += written;
      left -= written;
      if (left > 0) continue;
      fdatasyncSync(file);
      closeSync(file);
    }
    return true;
  };
  await once(connect({ port, host: '127.0.0.1', onread: { buffer, callback: store } }), 'end');
  return checksum;
}

process.once('disconnect', () => process.exit());
const [job] = (await once(process, 'message')) as [StreamJob];
const checksum = await (job.port === undefined ? send(job) : receive(job, job.port));
const { user, system } = process.cpuUsage();
process.send?.({ checksum, processorUs: user + system } satisfies StreamMessage, () => process.disconnect?.());
