/**
 * A client of the cluster's HTTPS API without retries: kept-alive connections to every host, one
 * response or one failure per request. Chaos runs measure the failures that kubectl's retries would
 * hide.
 */

import { readFile } from 'node:fs/promises';
import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { Agent, type RequestOptions, request } from 'node:https';
import { text as textOf } from 'node:stream/consumers';
import { urlToHttpOptions } from 'node:url';
import { parse } from 'yaml';
import { jsonOrUndefined } from '../../lib/json-or-undefined.ts';

export type Answer = {
  readonly code: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
};

/** The fields of a Status that clients branch on. */
export type Status = {
  readonly kind?: string;
  readonly status?: string;
  readonly reason?: string;
  readonly message?: string;
  readonly code?: number;
  readonly details?: { readonly causes?: readonly { readonly field?: string }[] };
};

export type Call = {
  readonly method?: string;
  /** Text and bytes are sent unchanged; other values as JSON. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  /** Default 15 s: longer than any response of the server may take. */
  readonly deadlineMs?: number;
};

/** There was no response. `sent` is false when the request certainly never reached a server. */
export class NoAnswer extends Error {
  readonly sent: boolean;
  constructor(message: string, sent: boolean) {
    super(message);
    this.sent = sent;
  }
}

export type Credentials = { readonly ca: string; readonly cert?: string; readonly key?: string };

type Kubeconfig = {
  readonly clusters: readonly {
    readonly name: string;
    readonly cluster: { readonly server: string; readonly 'certificate-authority-data': string };
  }[];
  readonly users: readonly {
    readonly user: {
      readonly 'client-certificate-data': string;
      readonly 'client-key-data': string;
    };
  }[];
};

const DEADLINE_MS = 15_000;
const decode = (data: string): string => Buffer.from(data, 'base64').toString('utf8');

/** The methods that a chaos run's clients use. */
export type Api = Pick<ApiClient, 'call' | 'json' | 'stream'>;

/** The client of one user. Close it, or its connections keep the process alive. */
export class ApiClient {
  readonly servers: ReadonlyMap<string, URL>;
  readonly credentials: Credentials;
  readonly #agent: Agent;

  constructor(servers: ReadonlyMap<string, URL>, credentials: Credentials) {
    this.servers = servers;
    this.credentials = credentials;
    this.#agent = new Agent({ keepAlive: true, ...credentials });
  }

  /** Returns a client for the administrator in a kubeconfig with a cluster per host. */
  static async fromKubeconfig(path: string): Promise<ApiClient> {
    const config = parse(await readFile(path, 'utf8')) as Kubeconfig;
    const servers = new Map(
      config.clusters.map(({ name, cluster }) => [name, new URL(cluster.server)]),
    );
    const user = config.users[0]?.user;
    const ca = config.clusters[0]?.cluster['certificate-authority-data'];
    if (!user || !ca) throw new Error(`${path} names no user or no cluster`);
    return new ApiClient(servers, {
      ca: decode(ca),
      cert: decode(user['client-certificate-data']),
      key: decode(user['client-key-data']),
    });
  }

  /**
   * Returns a client of the same servers for another user; without a certificate unless one is
   * given.
   */
  as(credentials: Partial<Credentials>): ApiClient {
    return new ApiClient(this.servers, { ca: this.credentials.ca, ...credentials });
  }

  /** Sends one request. Resolves with any response of the server; rejects with NoAnswer. */
  call(host: string, path: string, options: Call = {}): Promise<Answer> {
    const { deadlineMs = DEADLINE_MS } = options;
    return new Promise((resolve, reject) => {
      const outgoing = request(this.#options(host, path, options));
      const timer = setTimeout(() => {
        outgoing.destroy(new Error(`no answer within ${deadlineMs} ms`));
      }, deadlineMs);
      outgoing.on('response', (response) => {
        void textOf(response).then(
          (text) => {
            clearTimeout(timer);
            resolve({ code: response.statusCode ?? 0, headers: response.headers, text });
          },
          (error: Error) => {
            clearTimeout(timer);
            reject(new NoAnswer(error.message, true));
          },
        );
      });
      outgoing.on('error', (error: NodeJS.ErrnoException) => {
        clearTimeout(timer);
        reject(new NoAnswer(error.message, error.code !== 'ECONNREFUSED'));
      });
      outgoing.end(bodyOf(options.body));
    });
  }

  /** Sends a request that must succeed and returns its JSON; throws with the Status otherwise. */
  async json<T>(host: string, path: string, options: Call = {}): Promise<T> {
    const answer = await this.call(host, path, options);
    if (answer.code >= 300) {
      throw new Error(`${options.method ?? 'GET'} ${path} on ${host}: ${answer.text}`);
    }
    return JSON.parse(answer.text) as T;
  }

  /** Opens a stream (a watch); resolves with the response once its headers have arrived. */
  stream(host: string, path: string, signal: AbortSignal): Promise<IncomingMessage> {
    return new Promise((resolve, reject) => {
      const outgoing = request({ ...this.#options(host, path, {}), agent: false, signal });
      outgoing.once('response', resolve);
      outgoing.once('error', reject);
      outgoing.end();
    });
  }

  close(): void {
    this.#agent.destroy();
  }

  #options(host: string, path: string, call: Call): RequestOptions {
    const { method = 'GET', headers } = call;
    const server = this.servers.get(host);
    if (!server) throw new Error(`no host ${host}`);
    const body = bodyOf(call.body);
    const framing =
      body === undefined
        ? {}
        : {
            'content-type': 'application/json',
            // Node would send the body of a DELETE without Content-Length.
            'content-length': String(Buffer.byteLength(body)),
          };
    return {
      ...this.credentials,
      agent: this.#agent,
      host: urlToHttpOptions(server).hostname,
      port: server.port,
      method,
      path,
      headers: { accept: 'application/json', ...framing, ...headers },
    };
  }
}

/** Parses the Status in a response; returns an empty one for other contents. */
export function statusOf(answer: Answer): Status {
  return (jsonOrUndefined(answer.text) ?? {}) as Status;
}

function bodyOf(body: unknown): string | Buffer | undefined {
  if (body === undefined || typeof body === 'string' || Buffer.isBuffer(body)) return body;
  return JSON.stringify(body);
}

/** True if the request was refused for now, and certainly had no effect. */
export const isRefusal = (answer: Answer): boolean =>
  answer.code === 429 || (answer.code === 503 && statusOf(answer).reason === 'ServiceUnavailable');
