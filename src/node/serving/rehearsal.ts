/**
 * Warms up the code of the API after a start, while the node has little else to do. V8 compiles a
 * function after some hundred calls; until then a request costs up to three times as much. A second
 * API server, with a store in memory and a certificate authority of its own, serves the most
 * frequent requests on a free port of loopback, over HTTP/2 and HTTP/1.1. It shares nothing with
 * the node's API but the code.
 */

import type { IncomingMessage } from 'node:http';
import { type ClientHttp2Session, connect } from 'node:http2';
import { Agent, request as httpsRequest } from 'node:https';
import { text as textOf } from 'node:stream/consumers';
import { createAuthenticator } from '../../api/auth/authenticator.ts';
import { createPermissions } from '../../api/auth/authorization-modes.ts';
import { createAuthority, issueClient, issueServing } from '../../api/auth/pki.ts';
import {
  createLiveObjects,
  createServiceAccountTokens,
  createTokenKey,
} from '../../api/auth/service-account-tokens.ts';
import { fixedTokenKeys } from '../../api/auth/token-keys.ts';
import { LiveKinds } from '../../api/custom/live-kinds.ts';
import { type ApiServer, createApiServer } from '../../api/server/server.ts';
import { createVerbs } from '../../api/verbs/index.ts';
import type { Clock } from '../../lib/clock.ts';
import { silentLogger } from '../../lib/logger.ts';
import { Registry } from '../../lib/metrics.ts';
import type { Random } from '../../lib/random.ts';
import { allKinds } from '../../resources/registry.ts';
import { createLocalStore } from '../../store/replicated-store.ts';

export type RehearsalOptions = {
  /** Ends the rehearsal early. */
  readonly signal: AbortSignal;
  /**
   * Objects that are created, read, updated, patched and deleted. Default 200: twice as many make
   * the first requests no faster.
   */
  readonly objects?: number;
};

type Send = (method: string, path: string, type?: string, body?: string) => Promise<void>;

const HOST = '127.0.0.1';
const OBJECTS = 200;
/** Objects with a request in progress at the same time: some code runs only then. */
const CONCURRENT = 4;
/** The first objects are handled one by one, as the first calls of a function take longest. */
const SINGLES = 4;
/** An event loop with a higher utilization has real requests to serve, which warm up the code as well. */
const BUSY_UTILIZATION = 0.5;
const DEADLINE_MS = 20_000;
const JSON_TYPE = 'application/json';
const NAMESPACES = '/api/v1/namespaces';

/** Resolves at the end, at the deadline or when `signal` fires. Rejects if a request is refused. */
export async function rehearse(
  { clock, random }: { readonly clock: Clock; readonly random: Random },
  { signal, objects = OBJECTS }: RehearsalOptions,
): Promise<void> {
  const authority = await createAuthority();
  const authorityPems = [authority.certificatePem];
  const serving = await issueServing(authority, { nodeName: 'rehearsal', addresses: [HOST] });
  const admin = await issueClient(authority, { name: 'rehearsal', groups: ['system:masters'] });
  const server = await startServer({ clock, random }, { ...serving, authorityPems });
  const identity = { ca: authorityPems, cert: admin.certificatePem, key: admin.keyPem };
  const url = `https://${HOST}:${server.address.port}`;
  const agent = new Agent({ ...identity, keepAlive: true, maxSockets: CONCURRENT });
  const session = connect(url, identity);
  // Each request fails with it as well.
  session.on('error', () => undefined);
  const ways = [overHttp2(session), overHttp1(url, agent)];
  try {
    await ways[0]?.('POST', NAMESPACES, JSON_TYPE, '{"metadata":{"name":"default"}}');
    const endMs = clock.monotonicMs() + DEADLINE_MS;
    const isOver = () => signal.aborted || clock.monotonicMs() > endMs;
    for (let next = 0, round = 0; next < objects && !isOver(); round++) {
      const startedMs = clock.monotonicMs();
      const send = ways[round % ways.length] as Send;
      const requests = Array.from({ length: next < SINGLES ? 1 : CONCURRENT }, () =>
        useObject(`rehearsal-${next++}`, send),
      );
      await Promise.all(requests);
      await pauseForOthers(clock, clock.monotonicMs() - startedMs, isOver);
    }
  } finally {
    agent.destroy();
    session.destroy();
    await server.close(0);
  }
}

/** Leaves the event loop to others for as long as the rehearsal used it, and longer while it is busy. */
async function pauseForOthers(clock: Clock, restMs: number, isOver: () => boolean): Promise<void> {
  for (;;) {
    const before = performance.eventLoopUtilization();
    await new Promise<void>((resolve) => void clock.after(restMs, resolve));
    if (performance.eventLoopUtilization(before).utilization < BUSY_UTILIZATION || isOver()) return;
  }
}

/** All requests for one object. */
async function useObject(name: string, send: Send): Promise<void> {
  const all = `${NAMESPACES}/default/configmaps`;
  const one = `${all}/${name}`;
  const labels = { 'app.kubernetes.io/name': name };
  const body = (value: string) =>
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { name, labels },
      data: { value, text: 'text '.repeat(20) },
    });
  await send('POST', all, JSON_TYPE, body('new'));
  await send('GET', one);
  await send('PUT', one, JSON_TYPE, body('updated'));
  await send('PATCH', one, 'application/merge-patch+json', '{"data":{"value":"patched"}}');
  await send('DELETE', one);
}

async function startServer(
  components: { readonly clock: Clock; readonly random: Random },
  tls: Parameters<ApiServer['renew']>[0],
): Promise<ApiServer> {
  const { clock, random } = components;
  const logger = silentLogger;
  const store = createLocalStore();
  const tokens = createServiceAccountTokens(
    { clock, live: createLiveObjects(store, clock) },
    { keys: fixedTokenKeys(await createTokenKey()) },
  );
  const permissions = createPermissions(store, ['Node', 'RBAC']);
  const server = createApiServer(
    {
      ...{ store, clock, random, logger, metrics: new Registry() },
      verbs: createVerbs(
        { store, kinds: allKinds, clock, random, logger, tokens, permissions },
        {},
      ),
      kinds: new LiveKinds({ store, builtIn: allKinds, logger }),
      authenticator: createAuthenticator(
        { clock, serviceAccounts: tokens, lookups: [] },
        { authorityPems: tls.authorityPems, anonymous: false },
      ),
      issuer: tokens.issuer,
      authorizer: permissions.authorizer,
      streamsFor: () => undefined,
    },
    { host: HOST, port: 0, tls, skeinVersion: '' },
  );
  await server.listen();
  return server;
}

function overHttp2(session: ClientHttp2Session): Send {
  return async (method, path, type, body) => {
    const stream = session.request({
      ':method': method,
      ':path': path,
      accept: JSON_TYPE,
      ...(type === undefined ? {} : { 'content-type': type }),
    });
    let code = 0;
    stream.on('response', (headers) => {
      code = headers[':status'] ?? 0;
    });
    stream.end(body);
    const text = await textOf(stream);
    requireSuccess(code, text);
  };
}

function overHttp1(url: string, agent: Agent): Send {
  return async (method, path, type, body) => {
    const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
    const headers = {
      accept: JSON_TYPE,
      ...(type === undefined ? {} : { 'content-type': type }),
      ...(body === undefined ? {} : { 'content-length': Buffer.byteLength(body) }),
    };
    const request = httpsRequest(`${url}${path}`, { method, agent, headers });
    request.on('response', resolve).on('error', reject).end(body);
    const response = await promise;
    requireSuccess(response.statusCode ?? 0, await textOf(response));
  };
}

function requireSuccess(code: number, text: string): void {
  if (code < 200 || code > 299)
    throw new Error(`a rehearsed request was answered ${code}: ${text}`);
}
