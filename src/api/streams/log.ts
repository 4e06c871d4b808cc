/**
 * GET pods/<name>/log: the container's output as plain text or WebSocket messages, with
 * backpressure.
 */

import type { LogOptions } from '../../contracts/container-streams.ts';
import type { Clock } from '../../lib/clock.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import type { FieldError } from '../../resources/types.ts';
import type { Exchange } from '../http/exchange.ts';
import { observerOf } from '../http/exchange.ts';
import { allowPauses } from '../http/paused-readers.ts';
import type { Query } from '../http/query.ts';
import { relayBody } from '../http/relay.ts';
import { badRequest, invalid } from '../status.ts';
import { whenAborted } from './lifetime.ts';
import { containerOf, type PodComponents, streamsOf } from './pod-target.ts';
import { acceptWebSocket, chooseProtocol, noProtocol, upgradeOf } from './takeover.ts';
import type { ClientWebSocket } from './websocket.ts';

const BASE64 = 'base64.binary.k8s.io';
const LOG_SUBPROTOCOLS: readonly string[] = ['binary.k8s.io', BASE64];

/** Serves a log request. Rejects with ApiError until something was sent. */
export async function serveLog(
  components: PodComponents & { readonly clock: Clock },
  exchange: Exchange,
  pod: Pod,
): Promise<void> {
  const { response, query } = exchange;
  const options = logOptions(query, pod.metadata.name);
  const protocol = exchange.upgrade && webSocketProtocol(exchange);
  const target = containerOf(pod, query.text('container'));
  if ((pod.spec.nodeName ?? '') === '') {
    // Upstream's response for a pod that is not scheduled: empty, and no error.
    response.writeHead(204);
    response.end();
    return;
  }
  const streams = await streamsOf(components, pod);
  exchange.withoutDeadline();
  const stopped = new AbortController();
  const signal = AbortSignal.any([exchange.signal, stopped.signal]);
  let output: AsyncIterable<Uint8Array>;
  try {
    output = await streams.logs(target, options, signal);
  } catch (error) {
    throw hasCode(error, 'runtime-failed') ? badRequest(messageOf(error)) : error;
  }
  if (protocol !== undefined) {
    try {
      const socket = await acceptWebSocket(exchange, protocol, components.clock);
      whenAborted(socket.closed, () => stopped.abort());
      return await sendMessages(socket, output, signal);
    } finally {
      stopped.abort();
    }
  }
  allowPauses(exchange.request);
  response.writeHead(200, ['Content-Type', 'text/plain', 'Cache-Control', 'no-cache, private']);
  response.flushHeaders();
  observerOf(response)?.onBegun(200);
  await relayBody(exchange, output, components.clock);
}

/** The negotiated subprotocol, '' if the client names none. Throws 400. */
function webSocketProtocol(exchange: Exchange): string {
  if (upgradeOf(exchange) !== 'websocket') throw badRequest('logs are not served over SPDY');
  const offered = exchange.request.headers['sec-websocket-protocol'];
  const protocol = chooseProtocol(offered, LOG_SUBPROTOCOLS);
  if (protocol === undefined && offered !== undefined) throw noProtocol(LOG_SUBPROTOCOLS);
  return protocol ?? '';
}

async function sendMessages(
  socket: ClientWebSocket,
  output: AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<void> {
  const base64 = socket.protocol === BASE64;
  try {
    // Clients take an empty first message as the sign that the stream has started.
    await socket.send(base64 ? '' : new Uint8Array(0));
    for await (const chunk of output) {
      await socket.send(base64 ? Buffer.from(chunk).toString('base64') : chunk);
    }
    signal.throwIfAborted();
    socket.close();
  } catch {
    socket.abort();
  }
}

/** Parses the query into log options. Throws 422 as upstream does. */
function logOptions(query: Query, podName: string): LogOptions {
  const tailLines = query.whole('tailLines');
  const limitBytes = query.whole('limitBytes');
  const sinceSeconds = query.whole('sinceSeconds');
  const sinceTime = query.text('sinceTime');
  const errors: FieldError[] = [];
  const atLeast = (field: string, value: number | undefined, least: number, detail: string) => {
    if (value === undefined || value >= least) return;
    errors.push({ type: 'Invalid', field, badValue: value, detail });
  };
  atLeast('tailLines', tailLines, 0, 'must be greater than or equal to 0');
  atLeast('limitBytes', limitBytes, 1, 'must be greater than 0');
  atLeast('sinceSeconds', sinceSeconds, 1, 'must be greater than 0');
  if (sinceSeconds !== undefined && sinceTime !== undefined) {
    const detail = 'at most one of `sinceTime` or `sinceSeconds` may be specified';
    errors.push({ type: 'Forbidden', field: '', detail });
  }
  if (sinceTime !== undefined && Number.isNaN(Date.parse(sinceTime))) {
    errors.push({
      type: 'Invalid',
      field: 'sinceTime',
      badValue: sinceTime,
      detail: 'must be a time in RFC 3339 form',
    });
  }
  const stream = query.text('stream');
  if (stream !== undefined && stream !== 'All') {
    errors.push({ type: 'NotSupported', field: 'stream', badValue: stream, detail: 'only "All"' });
  }
  if (errors.length > 0) {
    throw invalid({ group: '', plural: 'pods', kind: 'PodLogOptions' }, podName, errors);
  }
  return {
    follow: query.flag('follow'),
    previous: query.flag('previous'),
    timestamps: query.flag('timestamps'),
    ...(tailLines === undefined ? {} : { tailLines }),
    ...(limitBytes === undefined ? {} : { limitBytes }),
    ...(sinceSeconds === undefined ? {} : { sinceSeconds }),
    ...(sinceTime === undefined ? {} : { sinceTime }),
  };
}
