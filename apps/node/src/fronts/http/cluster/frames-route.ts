/** `GET /v1/frames`. The server hands WebSocket upgrades to their own front, so only plain requests arrive here. */
import type { HttpBindings } from '@hono/node-server';
import { webSocketPath } from '@kv/wire/internal';
import type { Hono } from 'hono';
import { describeRoute } from 'hono-openapi';
import { Problem } from '../../../base/problem-details.ts';
import { problemResponses } from '../openapi/openapi-parts.ts';

export function addFramesRoute(app: Hono<{ Bindings: HttpBindings }>): void {
  const description = describeRoute({
    summary: 'Open the WebSocket of the SDK',
    description:
      'Its binary messages carry the frames of the SDK, and the first frame carries the token. A refusal is a frame too.',
    tags: ['cluster'],
    responses: {
      101: { description: 'The WebSocket is open.' },
      ...problemResponses([400]),
    },
  });
  app.get(webSocketPath, description, () => {
    throw new Problem(
      'INVALID_TARGET',
      'this path takes only WebSockets: a proxy must pass the headers Upgrade and Connection',
    );
  });
}
