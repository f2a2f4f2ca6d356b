/**
 * Makes spans with OpenTelemetry. They are sent only if the SDK of OpenTelemetry is loaded into the process of the node: it decides where
 * they go.
 */
import { createRequire } from 'node:module';
import type { Tracer } from '@kv/cluster-node';
import { decodeTraceparent, encodeTraceparent, type SpanContext, splitTrace } from '@kv/wire';

/** The functions of `@opentelemetry/api` that the node calls. */
interface OpenTelemetry {
  readonly ROOT_CONTEXT: object;
  readonly trace: {
    getTracer(name: string): { startSpan(name: string, options: object, context: object): OpenSpan };
    setSpanContext(context: object, span: SpanContext & { readonly isRemote: boolean }): object;
  };
  /** Since version 1.1. */
  readonly createTraceState?: (text: string) => SpanContext['traceState'];
}

interface OpenSpan {
  spanContext(): SpanContext;
  setAttributes(attributes: object): unknown;
  setStatus(status: { readonly code: number; readonly message: string }): unknown;
  end(): void;
}

/** `SpanKind.SERVER` and `SpanStatusCode.ERROR`. */
const server = 1;
const failed = 2;

/** Returns undefined if OpenTelemetry is not installed. */
export function openTracer(): Tracer | undefined {
  let api: OpenTelemetry;
  try {
    api = createRequire(import.meta.url)('@opentelemetry/api') as OpenTelemetry;
  } catch {
    return undefined;
  }
  const { trace, ROOT_CONTEXT, createTraceState } = api;
  return {
    begin(name, parentTrace, attributes = { 'rpc.system': 'kv', 'rpc.method': name }) {
      const { traceparent, tracestate } = splitTrace(parentTrace);
      const parent = decodeTraceparent(traceparent);
      if (parent === undefined) return undefined;
      const traceState = tracestate === undefined ? undefined : createTraceState?.(tracestate);
      const context = trace.setSpanContext(ROOT_CONTEXT, { ...parent, traceState, isRemote: true });
      // Its SDK may be set up later than this node.
      const span = trace.getTracer('kv').startSpan(name, { kind: server, attributes }, context);
      return {
        traceparent: encodeTraceparent(span.spanContext()),
        end(failure, more) {
          if (failure !== undefined || more !== undefined) span.setAttributes({ ...more, 'error.type': failure });
          if (failure !== undefined) span.setStatus({ code: failed, message: failure });
          span.end();
        },
      };
    },
  };
}
