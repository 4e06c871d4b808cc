/** A client of the Kubernetes API that treats every server alike, and waits with watches. */

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../../../src/lib/errors.ts';
import type { LoadTarget } from './http-load.ts';

/** The fields of objects that benchmarks wait for. */
export type Listed = {
  readonly metadata: { readonly name: string; readonly generation?: number };
  readonly spec?: { readonly taints?: readonly { readonly effect: string }[] };
  readonly status?: {
    readonly observedGeneration?: number;
    readonly replicas?: number;
    readonly readyReplicas?: number;
    readonly updatedReplicas?: number;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
};

type List = { readonly metadata: { readonly resourceVersion: string }; readonly items: Listed[] };
type Asked = { readonly method?: string; readonly headers?: Record<string, string> };

const DEADLINE_MS = 120_000;
const POLL_MS = 250;

export class ApiClient {
  readonly #target: LoadTarget;
  readonly #deadlineMs: number;
  readonly #onReset: ((path: string) => void) | undefined;
  readonly #agent = new Agent({ keepAlive: true });

  /**
   * `deadlineMs` ends each request and each wait. If the server resets the connection of a watch,
   * the wait fails, unless `onReset` is given: then the client reports the reset and lists again.
   */
  constructor(target: LoadTarget, deadlineMs = DEADLINE_MS, onReset?: (path: string) => void) {
    this.#onReset = onReset;
    this.#target = target;
    this.#deadlineMs = deadlineMs;
  }

  /** Resolves with the answer's text; rejects if it is a refusal. A PATCH is a merge patch. */
  async send(method: string, path: string, body?: object): Promise<string> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const headers = body === undefined ? {} : { 'content-type': type };
    const response = await this.#open(path, { method, headers }, body);
    const answer = await text(response);
    if ((response.statusCode ?? 0) < 300) return answer;
    throw new Error(`${method} ${path}: ${response.statusCode} ${answer}`);
  }

  /** Lists and watches the collection at `path` until its objects satisfy `isDone`. */
  async watchUntil(path: string, isDone: (objects: Listed[]) => boolean): Promise<void> {
    const endMs = performance.now() + this.#deadlineMs;
    for (;;) {
      try {
        if (await this.#watch(path, isDone)) return;
      } catch (cause) {
        const isReset = (cause as NodeJS.ErrnoException).code === 'ECONNRESET';
        if (!isReset || this.#onReset === undefined) {
          throw new Error(`waiting for ${path}: ${messageOf(cause)}`, { cause });
        }
        this.#onReset(path);
      }
      if (performance.now() > endMs) throw new Error(`waiting for ${path}: the time is over`);
    }
  }

  /** Resolves with false if the watch has fallen behind the server's window of events. */
  async #watch(path: string, isDone: (objects: Listed[]) => boolean): Promise<boolean> {
    const { metadata, items } = JSON.parse(await this.send('GET', path)) as List;
    if (isDone(items)) return true;
    const objects = new Map(items.map((object) => [object.metadata.name, object]));
    const timeout = `timeoutSeconds=${Math.ceil(this.#deadlineMs / 1000)}`;
    const query = `${path.includes('?') ? '&' : '?'}watch=true&${timeout}`;
    const input = await this.#open(`${path}${query}&resourceVersion=${metadata.resourceVersion}`);
    try {
      for await (const line of createInterface({ input })) {
        const { type, object } = JSON.parse(line) as { type?: string; object: Listed };
        if (type === 'ERROR' && line.includes('"code":410')) return false;
        if (type === undefined || type === 'ERROR') throw new Error(line);
        if (type === 'DELETED') objects.delete(object.metadata.name);
        else objects.set(object.metadata.name, object);
        if (isDone([...objects.values()])) return true;
      }
      throw new Error('the watch ended');
    } finally {
      // The end of a response that nobody reads any more is reported as an error.
      input.on('error', () => {}).destroy();
    }
  }

  /**
   * Polls a document that cannot be watched until it contains `word`. One that has not changed is
   * not sent again. The server need not listen yet.
   */
  async pollUntil(path: string, word: string): Promise<void> {
    const endMs = performance.now() + this.#deadlineMs;
    let headers = {};
    let last = '';
    while (performance.now() < endMs) {
      try {
        const response = await this.#open(path, { headers });
        const answer = await text(response);
        if (response.statusCode === 200 && answer.includes(word)) return;
        if (response.headers.etag) headers = { 'if-none-match': response.headers.etag };
        last = `status ${response.statusCode}`;
      } catch (error) {
        last = messageOf(error);
      }
      await pause(POLL_MS);
    }
    throw new Error(
      `${path} does not contain "${word}" after ${this.#deadlineMs / 1000} s: ${last}`,
    );
  }

  close(): void {
    this.#agent.destroy();
  }

  async #open(path: string, asked: Asked = {}, body?: object): Promise<IncomingMessage> {
    const sent = request({
      ...this.#target,
      ...asked,
      path,
      headers: { accept: 'application/json', ...asked.headers },
      agent: this.#agent,
      signal: AbortSignal.timeout(this.#deadlineMs),
    });
    // After the head has arrived, errors reach the reader of the response.
    sent.on('error', () => {}).end(body && JSON.stringify(body));
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    return response;
  }
}
