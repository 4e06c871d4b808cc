/**
 * A client of the Kubernetes API that works the same with Skein and with kube-apiserver. It uses
 * watches to wait for a state.
 */

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { messageOf } from '../../../src/lib/errors.ts';
import type { LoadTarget } from './load-request.ts';

/** The fields of objects that benchmarks wait for. */
export type Listed = {
  readonly metadata: { readonly name: string; readonly generation?: number };
  readonly status?: {
    readonly observedGeneration?: number;
    readonly replicas?: number;
    readonly readyReplicas?: number;
    readonly updatedReplicas?: number;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
};

type List = { readonly metadata: { readonly resourceVersion: string }; readonly items: Listed[] };
type Status = { readonly code: number };
/** A refused watch has a Status instead of events. */
type WatchLine =
  | { readonly type: 'ADDED' | 'MODIFIED' | 'DELETED'; readonly object: Listed }
  | { readonly type: 'ERROR'; readonly object: Status }
  | (Status & { readonly type?: undefined });
type Asked = {
  readonly method?: string;
  readonly headers?: Record<string, string>;
  readonly signal: AbortSignal;
};

const DEADLINE_MS = 120_000;
const POLL_MS = 250;

/** The statuses with which an overloaded server asks its client to retry. */
const BUSY_CODES = [429, 503, 504];
const REPEAT_MS = 1000;

/** An error status in a response or in an ERROR event, or a watch that the server has ended. */
class StatusError extends Error {
  readonly status: number | 'ended';

  constructor(status: number | 'ended', text: string) {
    super(text);
    this.status = status;
  }
}

/** True for the failures of a server that is running, but overloaded. */
function isInterruption(error: unknown): boolean {
  if (error instanceof StatusError) {
    return error.status === 'ended' || BUSY_CODES.includes(error.status);
  }
  return (error as NodeJS.ErrnoException).code === 'ECONNRESET';
}

export class ApiClient {
  readonly #target: LoadTarget;
  readonly #deadlineMs: number;
  readonly #onInterruption: ((text: string) => void) | undefined;
  readonly #agent = new Agent({ keepAlive: true });

  /**
   * `deadlineMs` ends each request and each wait. Without `onInterruption` every failure is final.
   * With it, the client repeats a request or a watch that an overloaded server has interrupted, as
   * Kubernetes' clients do, and reports each case so that the benchmark can count it.
   */
  constructor(
    target: LoadTarget,
    deadlineMs = DEADLINE_MS,
    onInterruption?: (text: string) => void,
  ) {
    this.#target = target;
    this.#deadlineMs = deadlineMs;
    this.#onInterruption = onInterruption;
  }

  /**
   * Resolves with the answer's text; rejects if it is a refusal. A PATCH is a merge patch. An
   * interrupted POST may have created its object, so its repetition may also resolve with the text
   * of a conflict.
   */
  send(method: string, path: string, body?: object): Promise<string> {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const headers = body === undefined ? {} : { 'content-type': type };
    return this.#attempt(`${method} ${path}`, async (signal, isRepeated) => {
      try {
        return await this.#read(path, { method, headers, signal }, body);
      } catch (error) {
        const isConflict = error instanceof StatusError && error.status === 409;
        if (isConflict && isRepeated && method === 'POST') return error.message;
        throw error;
      }
    });
  }

  /** Lists and watches the collection at `path` until its objects satisfy `isDone`. */
  watchUntil(path: string, isDone: (objects: Listed[]) => boolean): Promise<void> {
    return this.#attempt(`waiting for ${path}`, async (signal) => {
      while (!(await this.#watch(path, isDone, signal)));
    });
  }

  /** All attempts at `work` share one deadline, at which its signal fires. */
  async #attempt<T>(
    what: string,
    work: (signal: AbortSignal, isRepeated: boolean) => Promise<T>,
  ): Promise<T> {
    const signal = AbortSignal.timeout(this.#deadlineMs);
    for (let isRepeated = false; ; isRepeated = true) {
      try {
        return await work(signal, isRepeated);
      } catch (cause) {
        if (signal.aborted) {
          throw new Error(`${what}: not done after ${this.#deadlineMs / 1000} s`, { cause });
        }
        const message = `${what}: ${messageOf(cause)}`;
        if (!isInterruption(cause) || !this.#onInterruption) throw new Error(message, { cause });
        this.#onInterruption(message);
        await pause(REPEAT_MS);
      }
    }
  }

  async #read(path: string, asked: Asked, body?: object): Promise<string> {
    const response = await this.#open(path, asked, body);
    const [status = 0, answer] = [response.statusCode, await text(response)];
    if (status < 300) return answer;
    throw new StatusError(status, `${status} ${answer}`);
  }

  /** Resolves with false if the watch has fallen behind the server's window of events. */
  async #watch(
    path: string,
    isDone: (objects: Listed[]) => boolean,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { metadata, items } = JSON.parse(await this.#read(path, { signal })) as List;
    if (isDone(items)) return true;
    const objects = new Map(items.map((object) => [object.metadata.name, object]));
    const timeout = `timeoutSeconds=${Math.ceil(this.#deadlineMs / 1000)}`;
    const query = `${path.includes('?') ? '&' : '?'}watch=true&${timeout}`;
    const input = await this.#open(`${path}${query}&resourceVersion=${metadata.resourceVersion}`, {
      signal,
    });
    try {
      for await (const line of createInterface({ input })) {
        const event = JSON.parse(line) as WatchLine;
        if (event.type === undefined || event.type === 'ERROR') {
          const { code } = event.type === undefined ? event : event.object;
          if (code === 410) return false;
          throw new StatusError(code, line);
        }
        const { type, object } = event;
        if (type === 'DELETED') objects.delete(object.metadata.name);
        else objects.set(object.metadata.name, object);
        if (isDone([...objects.values()])) return true;
      }
      throw new StatusError('ended', 'the watch ended');
    } finally {
      // Destroying an unfinished response emits an error, which is ignored.
      input.on('error', () => {}).destroy();
    }
  }

  /**
   * Polls a document that cannot be watched until it contains `word`. It uses ETags, so the server
   * does not send an unchanged document again. The server need not be listening yet.
   */
  async pollUntil(path: string, word: string): Promise<void> {
    const signal = AbortSignal.timeout(this.#deadlineMs);
    let headers = {};
    let last = 'no answer';
    while (!signal.aborted) {
      try {
        const response = await this.#open(path, { headers, signal });
        const answer = await text(response);
        if (response.statusCode === 200 && answer.includes(word)) return;
        if (response.headers.etag) headers = { 'if-none-match': response.headers.etag };
        last = `status ${response.statusCode}`;
      } catch (error) {
        if (!signal.aborted) last = messageOf(error);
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

  async #open(path: string, asked: Asked, body?: object): Promise<IncomingMessage> {
    const sent = request({
      ...this.#target,
      ...asked,
      path,
      headers: { accept: 'application/json', ...asked.headers },
      agent: this.#agent,
    });
    // After the head has arrived, errors reach the reader of the response.
    sent.on('error', () => {}).end(body && JSON.stringify(body));
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    return response;
  }
}
