/** The server behind one APIService: requests to it as the front proxy, and its cached documents. */

import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { type Agent, request as httpsRequest } from 'node:https';
import { abortableWait, withDeadline } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { runYielding } from '../../lib/event-loop/time-budget.ts';
import type { Logger } from '../../lib/logger.ts';
import type {
  APIServiceCondition,
  APIServiceSpec,
  Endpoints,
} from '../../resources/generated/kinds.ts';
import type { RemoteVersion } from '../discovery/documents.ts';
import type { ResourceEntry } from '../discovery/resource-entries.ts';
import { tooManyRequests } from '../http/errors.ts';
import { endpointsOf, resolveService, type ServiceComponents } from '../objects/pick-endpoint.ts';
import type { V2Part } from '../openapi/document-writer.ts';
import type { RemoteOpenApi } from '../openapi/documents.ts';
import { unreachable } from '../proxy/target.ts';
import { failWithRequest } from '../proxy/transport.ts';
import { failure, unavailable } from '../status.ts';
import type { HttpRequest, UserInfo } from '../types.ts';
import { CachedDocument } from './cached-document.ts';
import type { FrontProxy } from './front-proxy.ts';

export type BackendComponents = ServiceComponents & {
  readonly agent: Agent;
  readonly frontProxy: () => Promise<FrontProxy>;
  readonly clock: Clock;
  readonly logger: Logger;
};

export type BackendRequest = {
  readonly user: UserInfo;
  /** Percent-encoded, with the query. */
  readonly path: string;
  /** Default GET. */
  readonly method?: string | undefined;
  readonly headers?: OutgoingHttpHeaders;
  readonly body?: string | Pick<HttpRequest, 'pipe'> | undefined;
  readonly signal: AbortSignal;
};

export type BackendAnswer = { readonly code: number; readonly body: Buffer };

/** Upstream's identity for its own requests; backends authorize this group without asking. */
const AGGREGATOR: UserInfo = { name: 'system:kube-aggregator', groups: ['system:masters'] };
/** Maximum of requests that wait for the head of their response. */
const WAITING_MAX = 512;
/** Maximum of a body that is read whole: parsing a larger one would hold the event loop. */
export const ANSWER_BYTES_MAX = 8 * 1024 * 1024;
const DOCUMENT_DEADLINE_MS = 5000;
/** Ends the watches of a backend whose machine has lost power. */
const TCP_KEEP_ALIVE_MS = 15_000;

/** Lives as long as the APIService's spec stays the same. */
export class Backend implements RemoteVersion, RemoteOpenApi {
  readonly spec: APIServiceSpec;
  readonly group: string;
  readonly version: string;
  /** `/apis/<group>/<version>` */
  readonly path: string;
  readonly discovery: CachedDocument<readonly ResourceEntry[]>;
  /** The Available condition. */
  condition: APIServiceCondition | undefined;
  readonly #components: BackendComponents;
  readonly #v2: CachedDocument<V2Part>;
  readonly #v3: CachedDocument<string | undefined>;
  #waiting = 0;

  constructor(components: BackendComponents, spec: APIServiceSpec) {
    const { clock } = components;
    this.#components = components;
    this.spec = spec;
    this.group = spec.group ?? '';
    this.version = spec.version ?? '';
    this.path = `/apis/${this.group}/${this.version}`;
    const cached = <T>(path: string, read: (document: unknown) => Promise<T>) => {
      const logger = components.logger.child({ groupVersion: this.path, document: path });
      return new CachedDocument({ clock, logger, read, fetch: () => this.#fetch(path) });
    };
    this.discovery = cached(this.path, async (list) =>
      runYielding((await import('./resource-list.ts')).readResourceList(list), clock),
    );
    this.#v2 = cached('/openapi/v2', async (document) =>
      runYielding((await import('./openapi-v2.ts')).extractPart(document, this.path), clock),
    );
    this.#v3 = cached('/openapi/v3', async (index) => hashIn(index, this.path.slice(1)));
  }

  get isAvailable(): boolean {
    return this.condition?.status === 'True';
  }

  /** The endpoints of the backend's Service, according to the local replica. */
  get endpoints(): Pick<Endpoints, 'subsets'> | undefined {
    const { namespace = '', name = '' } = this.spec.service ?? {};
    return endpointsOf(this.#components, { namespace, name });
  }

  get entries(): readonly ResourceEntry[] | undefined {
    return this.isAvailable ? this.discovery.value : undefined;
  }

  async refreshEntries(): Promise<void> {
    if (this.isAvailable) await this.discovery.recent();
  }

  async v2Part(): Promise<V2Part | undefined> {
    return this.isAvailable ? this.#v2.recent() : undefined;
  }

  async v3Hash(): Promise<string | undefined> {
    return this.isAvailable ? this.#v3.recent() : undefined;
  }

  /** Throws 503 with the reason unless the APIService is Available. */
  requireAvailable(): void {
    if (this.isAvailable) return;
    const name = `${this.version}.${this.group}`;
    throw unavailable(`service unavailable: APIService ${name}: ${this.condition?.message}`);
  }

  /**
   * Resolves with the head of the response; after a 101 its `socket` is the caller's. Rejects with
   * ApiError.
   */
  async open(request: BackendRequest): Promise<IncomingMessage> {
    if (this.#waiting >= WAITING_MAX) throw tooManyRequests();
    const headers = { ...request.headers, ...identityHeaders(request.user) };
    this.#waiting++;
    try {
      // Node ignores the signal until the connection is established, so wait for the signal here
      // too.
      return await abortableWait(this.#send({ ...request, headers }), request.signal);
    } catch (error) {
      throw unreachable(error);
    } finally {
      this.#waiting--;
    }
  }

  /** Resolves with the whole response, of any status. Rejects with ApiError. */
  async ask(request: BackendRequest): Promise<BackendAnswer> {
    const headers = { accept: 'application/json', ...request.headers };
    const answer = await this.open({ ...request, headers });
    const chunks: Buffer[] = [];
    let size = 0;
    try {
      for await (const chunk of answer as AsyncIterable<Buffer>) {
        size += chunk.length;
        if (size > ANSWER_BYTES_MAX) throw new Error(`more than ${ANSWER_BYTES_MAX} bytes`);
        chunks.push(chunk);
      }
    } catch (error) {
      throw unavailable(`error reading the response of the service: ${messageOf(error)}`);
    }
    return { code: answer.statusCode ?? 0, body: Buffer.concat(chunks) };
  }

  async #send(request: BackendRequest): Promise<IncomingMessage> {
    const { path, method = 'GET', headers, body, signal } = request;
    const { service, caBundle, insecureSkipTLSVerify } = this.spec;
    const { namespace = '', name = '', port = 443 } = service ?? {};
    const { certificatePem, keyPem } = await this.#components.frontProxy();
    const servername = `${name}.${namespace}.svc`;
    const outgoing = httpsRequest({
      ...resolveService(this.#components, { namespace, name, port }),
      ...(caBundle ? { ca: Buffer.from(caBundle, 'base64') } : {}),
      rejectUnauthorized: insecureSkipTLSVerify !== true,
      servername,
      cert: certificatePem,
      key: keyPem,
      agent: this.#components.agent,
      method,
      path,
      headers: { ...headers, host: `${servername}:${port}` },
      signal,
    });
    outgoing.setSocketKeepAlive(true, TCP_KEEP_ALIVE_MS);
    return new Promise((resolve, reject) => {
      let mayRepeat = method === 'GET' && body === undefined;
      const answered = (answer: IncomingMessage) => {
        mayRepeat = false;
        failWithRequest(answer, outgoing);
        resolve(answer);
      };
      outgoing.on('response', answered);
      if (headers?.upgrade !== undefined) {
        outgoing.on('upgrade', (answer, socket, head) => {
          socket.on('error', () => socket.destroy()).unshift(head);
          answered(answer);
        });
      }
      outgoing.on('error', (error) => {
        // The backend may have closed the idle connection just now.
        if (mayRepeat && outgoing.reusedSocket && !signal.aborted) resolve(this.#send(request));
        else reject(error);
      });
      if (typeof body !== 'object') return void outgoing.end(body);
      body.pipe(outgoing);
      // After an early response nothing else would close the connection of an unfinished upload.
      outgoing.once('response', (answer) =>
        answer.once('close', () => outgoing.writableEnded || outgoing.destroy()),
      );
    });
  }

  async #fetch(path: string): Promise<Buffer> {
    const { code, body } = await withDeadline(
      (signal) => this.ask({ user: AGGREGATOR, path, signal }),
      { deadlineMs: DOCUMENT_DEADLINE_MS, clock: this.#components.clock, what: 'the request' },
    );
    if (code < 200 || code > 299) throw unavailable(`bad status: ${code}`);
    return body;
  }
}

function identityHeaders({ name, uid, groups, extra = {} }: UserInfo): OutgoingHttpHeaders {
  const headers: OutgoingHttpHeaders = {
    'x-remote-user': headerValue(name),
    'x-remote-group': groups.map(headerValue),
  };
  if (uid) headers['x-remote-uid'] = headerValue(uid);
  for (const [key, values] of Object.entries(extra)) {
    const token = encodeURIComponent(key).replaceAll('(', '%28').replaceAll(')', '%29');
    headers[`x-remote-extra-${token}`] = values.map(headerValue);
  }
  return headers;
}

/**
 * Encodes a part of the user's identity as UTF-8, which is how Go reads headers. Throws 403 for
 * control characters and for leading or trailing spaces: HTTP strips those spaces, so " admin"
 * would arrive as "admin".
 */
function headerValue(text: string): string {
  if (/^ | $|\p{Cc}/u.test(text)) {
    const why = 'cannot be sent to an aggregated API: it has outer blanks or control characters';
    throw failure(403, 'Forbidden', `${JSON.stringify(text)} in the user's identity ${why}`);
  }
  return Buffer.from(text).toString('latin1');
}

/** The hash of a document in an OpenAPI v3 index: empty if it has none, undefined if it is absent. */
function hashIn(index: unknown, name: string): string | undefined {
  const { paths } = index as { paths?: Record<string, { serverRelativeURL?: string }> };
  const url = paths?.[name]?.serverRelativeURL;
  return url === undefined ? undefined : (/\?hash=(\w{1,256})$/.exec(url)?.[1] ?? '');
}
