/** The real proxy with real servers and clients on loopback. */

import { once } from 'node:events';
import http from 'node:http';
import http2 from 'node:http2';
import type { Server } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Test } from 'tap';
import type {
  Action,
  Backend,
  Filter,
  Rule,
  VirtualHost,
} from '../../../../../agents/common/routing/model.ts';
import type { Endpoint, IngressProxy } from '../../../../../agents/node/ingress/proxy-state.ts';
import { listen, type TestProxy } from '../haproxy/harness.ts';

/** A request as a backend got it. */
export type Seen = {
  readonly service: string;
  readonly port: number;
  readonly method: string;
  readonly url: string;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: string;
};

export type Service = {
  readonly backend: Backend;
  /** Only requests that arrived whole. */
  readonly seen: Seen[];
  readonly servers: readonly Server[];
  endpoints: readonly Endpoint[];
};

export type Question = {
  /** Default `/`. */
  readonly path?: string;
  /** Default GET. */
  readonly method?: string;
  readonly headers?: http.OutgoingHttpHeaders;
  /** Default 127.0.0.1. The proxy believes X-Forwarded-For. */
  readonly client?: string;
  /** Default: a connection of its own. */
  readonly agent?: http.Agent;
  /** Sent with a Content-Length. */
  readonly body?: string;
};

export type Answer = {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: string;
};

/** The port that clients are thought to connect to; the proxy listens on another. */
export const CLIENT_PORT = 8080;
const PROXY_PORT = 10_080;

export const forward = (...services: Service[]): Action => ({
  type: 'forward',
  targets: services.map(({ backend }) => ({ weight: 1, backend })),
});

/** The request that the backend has echoed. */
export const echoOf = ({ body }: Answer): Seen => JSON.parse(body);

/** A virtual host. */
export class Site {
  readonly host: string;

  constructor(host: string) {
    this.host = host;
  }

  /** Sends the head; the caller writes the body and ends it. */
  open(question: Question = {}): { request: http.ClientRequest; answer: Promise<Answer> } {
    const { path = '/', method = 'GET', client } = question;
    const headers = {
      host: this.host,
      ...(client && { 'x-forwarded-for': client }),
      ...question.headers,
    };
    const target = { host: '127.0.0.1', port: PROXY_PORT, agent: question.agent ?? false };
    const request = http.request({ ...target, path, method, headers });
    const answer = new Promise<Answer>((resolve, reject) => {
      request.on('error', reject).on('response', (response) => {
        const { statusCode: status = 0, headers } = response;
        text(response).then((body) => resolve({ status, headers, body }), reject);
      });
    });
    return { request, answer };
  }

  ask(question: Question = {}): Promise<Answer> {
    const { request, answer } = this.open(question);
    request.end(question.body);
    return answer;
  }

  async status(question: Question = {}): Promise<number> {
    return (await this.ask(question)).status;
  }

  /** Asks `count` times, one after the other. */
  async statuses(count: number, question: Question = {}): Promise<number[]> {
    const found = [];
    while (found.length < count) found.push(await this.status(question));
    return found;
  }

  /** Opens an HTTP/2 stream, which ends with `t`. The caller writes the body. */
  async openH2(t: Test, headers: http2.OutgoingHttpHeaders): Promise<http2.ClientHttp2Stream> {
    const session = http2.connect(`http://127.0.0.1:${PROXY_PORT}`);
    t.teardown(() => session.destroy());
    // Only then does the client know whether it may ask for a WebSocket.
    await once(session, 'remoteSettings');
    return session.request({
      ':authority': this.host,
      ':path': '/',
      ':method': 'POST',
      ...headers,
    });
  }

  /** Asks by HTTP/2, without a Content-Length. The answer's headers include its trailers. */
  async askH2({ path = '/', method = 'POST', headers, body }: Question = {}) {
    const session = http2.connect(`http://127.0.0.1:${PROXY_PORT}`);
    try {
      const head = { ':authority': this.host, ':path': path, ':method': method, ...headers };
      const stream = session.request(head);
      const responded = once(stream, 'response');
      const trailers = {};
      stream.on('trailers', (sent) => Object.assign(trailers, sent));
      // The proxy has to decide on the head before any of the body is there.
      await once(session, 'remoteSettings');
      await new Promise((resolve) => session.ping(resolve));
      if (stream.writable) stream.end(body);
      const [received, flags] = await responded;
      const isHeadOnly = (flags & http2.constants.NGHTTP2_FLAG_END_STREAM) !== 0;
      const answer = {
        status: Number(received[':status']),
        body: await text(stream).catch(() => ''),
      };
      return { ...answer, headers: { ...received, ...trailers }, isHeadOnly };
    } finally {
      session.destroy();
    }
  }
}

type Handler = (seen: Seen, response: http.ServerResponse) => void;

const echo: Handler = (seen, response) => response.end(JSON.stringify(seen));

export class Fixture {
  readonly directory: string;
  readonly #t: Test;
  readonly #proxy: IngressProxy;
  readonly #hosts: VirtualHost[] = [];
  readonly #services = new Map<string, Service>();

  /** Everything ends with `t`. */
  constructor(t: Test, { proxy, daemon }: TestProxy) {
    this.#t = t;
    this.#proxy = proxy;
    this.directory = daemon.directory;
  }

  /** Starts the servers of a backend. By default there is one, and it echoes. */
  async service(
    options: { handle?: Handler; endpoints?: number; protocol?: 'h2' } = {},
  ): Promise<Service> {
    const { handle = echo, endpoints = 1, protocol } = options;
    const name = `service-${this.#services.size}`;
    const seen: Seen[] = [];
    const listener = async (request: http.IncomingMessage, response: http.ServerResponse) => {
      const { method = '', url = '', headers } = request;
      const port = request.socket.localPort ?? 0;
      const body = await text(request).catch(() => undefined);
      if (body === undefined || request.aborted) return;
      const whole = { service: name, port, method, url, headers, body };
      seen.push(whole);
      handle(whole, response);
    };
    const servers = Array.from({ length: endpoints }, (): Server => {
      const server = protocol === 'h2' ? http2.createServer() : http.createServer();
      return server.on('request', listener);
    });
    const ports = await Promise.all(servers.map((server) => listen(this.#t, server)));
    const service = {
      backend: { namespace: 'default', service: name, port: 80, ...(protocol && { protocol }) },
      seen,
      servers,
      endpoints: ports.map((port) => ({ ip: '127.0.0.1', port })),
    };
    this.#services.set(name, service);
    return service;
  }

  /** Serves each list of rules under a new host. By default a rule answers all requests with 200. */
  async sites(lists: readonly (readonly Partial<Rule>[])[]): Promise<Site[]> {
    const sites = lists.map((rules) => {
      const name = `site-${this.#hosts.length}.test`;
      const defaults: Rule = {
        source: `HTTPRoute/default/${name}`,
        path: { type: 'prefix', value: '/' },
        conditions: [],
        filters: [],
        action: { type: 'respond', status: 200 },
      };
      this.#hosts.push({ name, rules: rules.map((rule) => ({ ...defaults, ...rule })) });
      return new Site(name);
    });
    await this.sync();
    return sites;
  }

  async site(...rules: Partial<Rule>[]): Promise<Site> {
    const [site] = await this.sites([rules]);
    return site as Site;
  }

  /** A site with these filters in front of a service. */
  filtered(service: Service, ...filters: Filter[]): Promise<Site> {
    return this.site({ filters, action: forward(service) });
  }

  async sync(): Promise<void> {
    const socket = {
      ingressService: 'kube-system/skein-ingress',
      port: CLIENT_PORT,
      protocol: 'HTTP',
      hosts: [...this.#hosts],
    } as const;
    const { refused } = await this.#proxy.sync({
      addresses: ['127.0.0.1'],
      listeners: [{ socket, port: PROXY_PORT, forwardedHeadersFrom: ['127.0.0.1/32'] }],
      endpointsOf: ({ service }) => this.#services.get(service)?.endpoints ?? [],
    });
    if (refused.length > 0) throw new Error(`the proxy refused ${JSON.stringify(refused)}`);
  }
}
