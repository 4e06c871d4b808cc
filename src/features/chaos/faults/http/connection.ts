/** One client's connection through the HTTP proxy, a request at a time. */

import { sleep } from '../../../../lib/async.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { readBody, readHead } from './body.ts';
import {
  type Framing,
  framingOf,
  type Head,
  headBytes,
  listOf,
  mayHaveBody,
  parseRequest,
  parseResponse,
  type RequestHead,
  type ResponseHead,
  withFields,
} from './head.ts';
import {
  changeRequest,
  changeResponse,
  type HttpCounter,
  type HttpFault,
  selects,
} from './http-fault.ts';
import type { Link } from './link.ts';
import { type BodyChanger, type Message, withBody } from './new-body.ts';

export type ConnectionParts = {
  readonly fault: HttpFault;
  readonly bodies: BodyChanger;
  readonly clock: Clock;
  count(counter: HttpCounter): void;
  /** Opens a connection to the application. */
  connect(): Promise<Link>;
};

/** What follows an exchange: another one, bytes that are not HTTP/1, or the end of the connection. */
type Next = 'request' | 'copy' | 'close';

const CONTINUE = Buffer.from('HTTP/1.1 100 Continue\r\n\r\n');
const NO_BODY = Buffer.alloc(0);
/** After `finish`, a connection with no request in progress is closed after this much silence. */
const QUIET_MS = 50;

export class Connection {
  readonly #client: Link;
  readonly #parts: ConnectionParts;
  /** Fires when the fault is over for this connection. */
  readonly #over = new AbortController();
  #server: Link | undefined;
  #isInExchange = false;

  constructor(client: Link, parts: ConnectionParts) {
    this.#client = client;
    this.#parts = parts;
  }

  /** True if the client has closed its side, and so has probably given up. */
  get isAbandoned(): boolean {
    return this.#client.socket.readableEnded;
  }

  /** Serves the client until either side closes. Never rejects: a failure resets both sides. */
  async serve(): Promise<void> {
    const client = this.#client;
    client.socket.once('error', () => this.reset());
    try {
      let next: Next = 'request';
      await this.#connect();
      while (next === 'request') next = await this.#exchange();
      const server = this.#server as Link;
      if (next === 'copy') await Promise.all([client.copyTo(server), server.copyTo(client)]);
      for (const { socket } of [client, server]) socket.destroySoon();
    } catch {
      this.reset();
    }
  }

  /** Ends the fault, and closes the connection as soon as that loses no request. */
  finish(): void {
    this.#over.abort();
    this.#client.socket.setTimeout(QUIET_MS).on('timeout', () => {
      if (!this.#isInExchange) this.#client.socket.destroy();
    });
  }

  reset(): void {
    this.#over.abort();
    this.#client.reset();
    this.#server?.reset();
  }

  async #connect(): Promise<Link> {
    if (!this.#client.socket.destroyed) this.#server = await this.#parts.connect();
    if (this.#server && !this.#client.socket.destroyed) return this.#server;
    throw new SkeinError('stream-closed', 'the client has gone');
  }

  async #exchange(): Promise<Next> {
    const client = this.#client;
    let server = this.#server as Link;
    const isClientFirst = await Promise.race([
      client.hasMore(),
      server.hasMore().then(() => false),
    ]);
    const asked = isClientFirst && (await readHead(client, parsePlainRequest));
    if (!asked) return 'copy';
    this.#isInExchange = true;
    let request = { head: asked, pieces: readBody(client, framingOf(asked) as Framing) };
    if (this.#selects(asked)) {
      // Close the connection to the application during a delay, and open a new one afterwards. The
      // application might close a connection that stays silent for so long.
      if (this.#parts.fault.delayMs) server.socket.destroy();
      await this.#abortOrDelay();
      if (server.socket.destroyed) server = await this.#connect();
      request = await this.#changeRequest(request);
    }
    const sending = send(request, server);
    void sending
      .then(async () => (await client.hasMore()) || server.socket.end())
      .catch(() => this.reset());
    const next = await this.#respond(asked, request.head, server);
    this.#isInExchange = false;
    if (next === 'close') return next;
    // A server may answer before the request is complete, and close instead of reading the rest.
    const isClosed = server.hasMore().then(async (hasMore) => (hasMore ? sending : true));
    return (await Promise.race([sending, isClosed])) ? 'close' : next;
  }

  async #changeRequest({ head, pieces }: Message<RequestHead>): Promise<Message<RequestHead>> {
    const { fault, bodies, count } = this.#parts;
    let changed = changeRequest(fault, head);
    const hasNewHead = changed !== head;
    if (bodies.changesBodies && listOf(head, 'expect') === '100-continue') {
      await this.#client.write(CONTINUE);
      changed = withFields(changed, { Expect: undefined });
    }
    const request = await bodies.change({ head: changed, pieces });
    if (hasNewHead || request.body !== undefined) count('requestsChanged');
    return request;
  }

  /**
   * Relays the response. `asked` is the client's request, and `sent` the possibly changed request
   * that the application received.
   */
  async #respond(asked: RequestHead, sent: RequestHead, server: Link): Promise<Next> {
    let head = await readHead(server, parsePlainResponse);
    for (
      ;
      head !== undefined && head.code < 200;
      head = await readHead(server, parsePlainResponse)
    ) {
      await this.#client.write(headBytes(head));
    }
    if (head === undefined) return 'copy';
    const hasBody = mayHaveBody(sent, head);
    const framing = hasBody ? (framingOf(head) as Framing) : 0;
    let response: Message<ResponseHead> = { head, pieces: readBody(server, framing) };
    if (this.#selects(sent, head)) {
      await this.#abortOrDelay();
      const { fault, bodies, count } = this.#parts;
      response = await bodies.change({ ...response, head: changeResponse(fault, head) });
      if (response.head !== head) count('requestsChanged');
    }
    // If the fault changed the method or the status code, the client may expect a body where the
    // response has none, or no body where it has one.
    if (!mayHaveBody(asked, response.head)) response = { ...response, body: NO_BODY };
    else if (!hasBody) response = withBody(response, response.body ?? NO_BODY);
    const mayNeverEnd = response.body !== undefined && typeof framing !== 'number';
    if (!mayNeverEnd && !this.#over.signal.aborted) {
      await send(response, this.#client);
      return framing === 'until-close' ? 'close' : 'request';
    }
    const last = { ...response, head: withFields(response.head, { Connection: 'close' }) };
    await send(last, this.#client, { skipsOldBody: false });
    return 'close';
  }

  #selects(request: RequestHead, response?: ResponseHead): boolean {
    return !this.#over.signal.aborted && selects(this.#parts.fault, request, response);
  }

  async #abortOrDelay(): Promise<void> {
    const { fault, clock, count } = this.#parts;
    if (fault.abort) {
      count('requestsAborted');
      throw new SkeinError('aborted', 'the fault aborts the request');
    }
    if (!fault.delayMs) return;
    count('requestsDelayed');
    await sleep(fault.delayMs, clock, this.#over.signal).catch(() => {});
  }
}

/**
 * Sends the message. If it has a new body, the old body is then read and discarded, unless
 * `skipsOldBody` is false.
 */
async function send(
  { head, pieces, body }: Message<Head>,
  to: Link,
  { skipsOldBody } = { skipsOldBody: true },
): Promise<void> {
  await to.write(headBytes(head));
  if (body !== undefined) await to.write(body);
  if (body !== undefined && !skipsOldBody) return;
  for await (const { bytes } of pieces) if (body === undefined) await to.write(bytes);
}

/**
 * Parses a request head. Also returns undefined if the proxy must not interpret what follows: after
 * CONNECT, or if the body's length is ambiguous.
 */
function parsePlainRequest(text: string): RequestHead | undefined {
  const head = parseRequest(text);
  return head && head.method !== 'CONNECT' && framingOf(head) !== undefined ? head : undefined;
}

function parsePlainResponse(text: string): ResponseHead | undefined {
  const head = parseResponse(text);
  return head && head.code !== 101 && framingOf(head) !== undefined ? head : undefined;
}
