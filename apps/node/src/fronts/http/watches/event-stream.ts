/** Answers a request with server-sent events. */
import type { UnderlyingSource } from 'node:stream/web';
import { type BudgetShare, RequestError } from '@kv/cluster-node';
import type { Problem } from '../../../base/problem-details.ts';

export interface ServerEvent {
  /** JSON text. An event without data only advances the id. */
  readonly data?: string | undefined;
  /** A client that reconnects sends the last id as `Last-Event-ID`. */
  readonly id?: string | undefined;
}

/** The answer to one poll. */
export interface EventBatch {
  readonly events: readonly ServerEvent[];
  readonly stalled: boolean;
}

/**
 * A batch up to this size is always sent, so a full budget never ends a quiet stream. A larger batch needs only this much free budget. So
 * at most one large batch exceeds the budget, and no batch is too large to be sent.
 */
const smallBatchBytes = 16 * 1024;

const headers = {
  'content-type': 'text/event-stream',
  'cache-control': 'no-store',
  // Without this header nginx buffers events.
  'x-accel-buffering': 'no',
  // Close the connection after the stream, so that a stopping node need not wait for the client to close it.
  connection: 'close',
};

/**
 * Calls `poll` whenever the connection has taken the last batch, so a slow client slows its stream down. If the first call fails, this
 * rejects. A later failure is the last event.
 * @param share grows by the batch that the client has not read yet
 */
export async function eventStream(
  poll: () => Promise<EventBatch>,
  share: BudgetShare,
  problemOf: (error: unknown) => Problem,
): Promise<Response> {
  const { bytes } = share;
  let isCancelled = false;
  const nextChunk = async (): Promise<Buffer<ArrayBuffer>> => {
    share.force(bytes);
    const batch = await poll();
    const chunk = Buffer.from(batchText(batch));
    if (chunk.length > smallBatchBytes && !share.resize(bytes + smallBatchBytes)) {
      throw new RequestError(
        'BUSY',
        'the memory for watches is full of events that clients have not read yet: resume with Last-Event-ID',
      );
    }
    share.force(bytes + chunk.length);
    return chunk;
  };
  // `start` pops the chunk from this array, because its closure would keep the chunk alive as long as the stream.
  const unsent = [await nextChunk()];
  const source: UnderlyingSource<Uint8Array> = {
    start: (stream) => stream.enqueue(unsent.pop() as Buffer<ArrayBuffer>),
    async pull(stream) {
      try {
        const chunk = await nextChunk();
        if (!isCancelled) stream.enqueue(chunk);
      } catch (error) {
        const text = errorText(problemOf(error));
        if (isCancelled) return;
        stream.enqueue(Buffer.from(text));
        stream.close();
      }
    },
    cancel: () => void (isCancelled = true),
  };
  return new Response(new ReadableStream(source, { highWaterMark: 0 }), { headers });
}

/** Returns a stream whose only event is the error. `EventSource` reconnects after that, but gives up after any status other than 200. */
export function failedStream(problem: Problem): Response {
  return new Response(errorText(problem), { headers });
}

function errorText({ code, message: detail }: Problem): string {
  return eventText({ data: JSON.stringify({ type: 'error', code, detail }) });
}

/** Formats a batch. A batch without events becomes a comment line, which keeps proxies from closing an idle stream. */
function batchText({ events, stalled }: EventBatch): string {
  const comment = stalled ? ': waiting for a majority of the owners\n\n' : events.length === 0 ? ':\n\n' : '';
  return events.map(eventText).join('') + comment;
}

/** Stored JSON may have line breaks. Each line becomes a field of its own, so that no value can end its event. */
function eventText({ data, id }: ServerEvent): string {
  const lines = data === undefined ? '' : `data: ${data.replaceAll(/\r\n?|\n/g, '\ndata: ')}\n`;
  return `${id === undefined ? '' : `id: ${id}\n`}${lines}\n`;
}
