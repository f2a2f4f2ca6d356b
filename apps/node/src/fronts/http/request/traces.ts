/** Makes spans for HTTP requests that have the header `traceparent`. */
import type { IncomingMessage } from 'node:http';
import type { HttpBindings } from '@hono/node-server';
import type { Tracer } from '@kv/cluster-node';
import { decodeTraceparent, encodeTraceparent, isRecorded, withTracestate } from '@kv/wire/internal';
import type { MiddlewareHandler } from 'hono';
import { matchedRoutes } from 'hono/route';

/** The span of each traced request. */
const traceparents = new WeakMap<IncomingMessage, string>();

export function followTraces(tracer: Tracer): MiddlewareHandler<{ Bindings: HttpBindings }> {
  return async (context, next) => {
    const { incoming } = context.env;
    const parent = recordedParentOf(incoming);
    if (parent === undefined) return next();
    const trace = withTracestate(parent, incoming.headers['tracestate']?.toString());
    const span = tracer.begin(context.req.method, trace, attributesOf(incoming));
    if (span === undefined) return next();
    traceparents.set(incoming, span.traceparent);
    await next();
    const { status } = context.res;
    // The route that answered, without the patterns of its parameters. Middleware has the method `ALL`.
    const route = matchedRoutes(context).find(({ method }) => method !== 'ALL');
    const attributes = { 'http.response.status_code': status, 'http.route': route?.path.replace(/\{.*?\}/g, '') };
    span.end(status < 500 ? undefined : String(status), attributes);
  };
}

/** Returns the request's `traceparent`, if it is valid and its trace is recorded. */
export function recordedParentOf({ headers: { traceparent } }: IncomingMessage): string | undefined {
  const parent = typeof traceparent === 'string' ? decodeTraceparent(traceparent) : undefined;
  return parent !== undefined && isRecorded(parent) ? encodeTraceparent(parent) : undefined;
}

/** The attributes of an HTTP server's span, except `url.path` and `url.query`: those contain keys. */
function attributesOf({ method, httpVersion, socket, headers }: IncomingMessage): Parameters<Tracer['begin']>[2] {
  return {
    'http.request.method': method,
    'url.scheme': 'encrypted' in socket ? 'https' : 'http',
    'network.protocol.version': httpVersion,
    'server.address': socket.localAddress,
    'server.port': socket.localPort,
    'client.address': socket.remoteAddress,
    'user_agent.original': headers['user-agent'],
  };
}

/** Returns the span of this request, as the parent for the member's spans. Undefined if the request is not traced. */
export function traceparentOf(incoming: IncomingMessage): string | undefined {
  return traceparents.get(incoming);
}
