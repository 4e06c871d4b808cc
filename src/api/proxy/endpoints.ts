/**
 * The proxy subresources of pods, services and nodes: a container answers an HTTP request to the
 * API. It uses the same pipe as a port-forward, so a client needs no route to the pod network.
 */

import type { IncomingMessage } from 'node:http';
import { addAbortSignal, type Duplex } from 'node:stream';
import { connect as tlsConnect } from 'node:tls';
import type { Clock } from '../../lib/clock.ts';
import { http } from '../../lib/node-http.ts';
import { unknownPath } from '../http/errors.ts';
import type { Exchange } from '../http/exchange.ts';
import { observerOf } from '../http/exchange.ts';
import type { ResourcePath } from '../http/path.ts';
import { allowPauses } from '../http/paused-readers.ts';
import { relayBody } from '../http/relay.ts';
import { warningValues } from '../http/respond.ts';
import { type NodePagesComponents, serveNodePage } from '../kubelet/pages/node-pages.ts';
import { admitStream, type PodComponents, streamsOf } from '../streams/pod-target.ts';
import { rewriteLinks } from './html-links.ts';
import { sandbox } from './sandbox.ts';
import {
  objectAt,
  type ProxyTarget,
  podTarget,
  serviceTarget,
  type TargetComponents,
  unreachable,
} from './target.ts';
import {
  ByteStream,
  failWithRequest,
  joinUpgraded,
  requestHeaders,
  responseHeaders,
} from './transport.ts';

export type ProxyComponents = PodComponents & TargetComponents & NodePagesComponents;

const RESOURCES: ReadonlySet<string> = new Set(['pods', 'services', 'nodes']);

/** Serves the proxy subresources. */
export class ProxyEndpoints {
  readonly #components: ProxyComponents;

  constructor(components: ProxyComponents) {
    this.#components = components;
  }

  /** True for paths of the proxy subresources. */
  serves(path: ResourcePath): boolean {
    return path.group === '' && path.subresource === 'proxy' && RESOURCES.has(path.plural);
  }

  /**
   * Proxies an authorized request. Rejects with ApiError until the container's response has
   * started.
   */
  async serve(exchange: Exchange, path: ResourcePath): Promise<void> {
    const { name, namespace, plural } = path;
    if (name === undefined || (plural === 'nodes') !== (namespace === undefined)) {
      throw unknownPath();
    }
    if (namespace === undefined) return this.#node(exchange, path, name);
    if (redirectsToRoot(exchange, path)) return;
    const at = { namespace, name };
    const target =
      plural === 'pods'
        ? await podTarget(this.#components, exchange, at)
        : await serviceTarget(this.#components, exchange, at);
    await this.#admit(exchange, path);
    exchange.withoutDeadline();
    allowPauses(exchange.request);
    const { signal } = exchange;
    const connection = await connectToPod(this.#components, target, signal);
    try {
      await forward(exchange, path, connection, this.#components.clock);
    } finally {
      connection.destroy();
    }
  }

  async #node(exchange: Exchange, path: ResourcePath, text: string): Promise<void> {
    // Clients that know kubelets add their port.
    const name = text.split(':')[0] ?? text;
    await objectAt(this.#components, exchange, 'nodes', { name });
    await this.#admit(exchange, { ...path, name });
    return serveNodePage(this.#components, exchange, name, path.rest ?? '');
  }

  #admit(exchange: Exchange, path: ResourcePath): Promise<void> {
    const { verbs, catalog } = this.#components;
    const { group, version, plural, watchPrefix: _watchPrefix, ...place } = path;
    const serving = catalog.find(group, version, plural);
    if (serving === undefined) throw unknownPath();
    return admitStream(verbs, exchange, { ...place, kind: serving.kind });
  }
}

/** Opens a connection to the pod's address, from the pod's node. Rejects with 503. */
export async function connectToPod(
  components: Pick<PodComponents, 'streamsFor'>,
  target: ProxyTarget,
  signal: AbortSignal,
): Promise<Duplex> {
  const { pod, port, scheme } = target;
  const streams = await streamsOf(components, pod);
  const { name, namespace = '', uid = '' } = pod.metadata;
  try {
    const at = { namespace, pod: name, podUid: uid, at: 'address' } as const;
    const pipe = await streams.portForward(at, port, signal);
    const stream = new ByteStream(pipe);
    // The user of the stream handles its end; a later error is irrelevant.
    stream.on('error', () => undefined);
    return scheme === 'http' ? stream : tlsHandshake(stream);
  } catch (error) {
    throw unreachable(error);
  }
}

/** A pod's certificate is not verified; the pipe itself leads to that pod and no other. */
function tlsHandshake(stream: Duplex): Duplex {
  const secure = tlsConnect({ socket: stream, rejectUnauthorized: false });
  secure.on('error', () => undefined);
  secure.once('close', () => stream.destroy());
  return secure;
}

/** Pages at a container's root have relative links, which need a trailing slash. */
function redirectsToRoot({ request, response, link = '' }: Exchange, path: ResourcePath): boolean {
  const isRead = request.method === 'GET' || request.method === 'HEAD';
  if (path.rest !== undefined || !isRead) return false;
  const [where = '', ...query] = (request.url ?? '').split('?');
  response.writeHead(301, { Location: [`${link}${where}/`, ...query].join('?') });
  response.end();
  return true;
}

/** One request over one connection; resolves when the whole response has been forwarded. */
function forward(
  exchange: Exchange,
  path: ResourcePath,
  connection: Duplex,
  clock: Clock,
): Promise<void> {
  const { request, signal, upgrade, link = '' } = exchange;
  const [where = '', ...query] = (request.url ?? '').split('?');
  const rest = path.rest ?? '';
  const base = link + where.slice(0, where.length - rest.length).replace(/\/$/, '');
  const headers = requestHeaders(request, where);
  if (upgrade !== undefined) {
    headers['connection'] = 'Upgrade';
    headers['upgrade'] = request.headers.upgrade;
  }
  return new Promise((resolve, reject) => {
    const outgoing = http.request({
      createConnection: () => connection,
      method: request.method,
      path: `/${rest}${query.length === 0 ? '' : `?${query.join('?')}`}`,
      headers,
      setHost: false,
      signal,
    });
    const onError = (error: Error) => reject(unreachable(error));
    outgoing.on('error', onError);
    outgoing.on('response', (answer) => {
      outgoing.off('error', onError);
      failWithRequest(answer, outgoing);
      // A container may send an invalid response, such as a status code below 200.
      sendAnswer(exchange, answer, base, clock).then(resolve, (error) =>
        reject(unreachable(error)),
      );
    });
    if (upgrade === undefined) {
      // Unlike `pipeline`, this leaves the client's stream open for the response if the upload
      // fails. If the client goes away, the signal aborts the outgoing request.
      request.pipe(outgoing);
      return;
    }
    outgoing.on('upgrade', (answer, socket, head) => {
      joinUpgraded(exchange, answer, { socket, head }).then(resolve, reject);
    });
    outgoing.end();
  });
}

async function sendAnswer(
  exchange: Exchange,
  answer: IncomingMessage,
  base: string,
  clock: Clock,
): Promise<void> {
  const { request, response, signal } = exchange;
  const { statusCode = 0 } = answer;
  if (statusCode < 200) throw new Error(`it answered with status ${statusCode}`);
  // An aborted request drops the unread rest of its response, which would then end as if complete.
  addAbortSignal(signal, answer);
  const headers = responseHeaders(answer, base);
  sandbox(headers, exchange);
  if (exchange.warnings.length > 0)
    headers.warning = warningValues(exchange.warnings)
      .concat(headers.warning ?? [])
      .join(', ');
  const site = { base, host: request.headers.host };
  const page = request.method === 'HEAD' ? undefined : await rewriteLinks(answer, site);
  if (page !== undefined) {
    delete headers['content-length'];
    delete headers['content-encoding'];
  }
  response.writeHead(statusCode, headers);
  // A client that follows an event stream must learn at once that it has started.
  response.flushHeaders();
  observerOf(response)?.onBegun(statusCode);
  await relayBody(exchange, page ?? answer, clock);
}
