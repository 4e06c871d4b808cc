/**
 * The audit webhook: posts EventLists to a server, in batches. A slow server fills the queue and
 * delays no request.
 */

import { request as httpsRequest } from 'node:https';
import { sleep, withDeadline } from '../../lib/async.ts';
import { backoffMs } from '../../lib/backoff.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { http } from '../../lib/node-http.ts';
import type { Random } from '../../lib/random.ts';
import type { AuditSink } from './audit-log.ts';
import { EventQueue } from './event-queue.ts';
import type { WebhookServer } from './webhook-config.ts';

export type WebhookSinkComponents = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Called with the number of lost events. */
  readonly onLost: (events: number) => void;
};

export type WebhookSinkOptions = {
  /** Default 30 s, as upstream's. */
  readonly batchWaitMs?: number;
  /** Wait before the second attempt, doubled for each further one. Default 1 s. */
  readonly retryMs?: number;
};

const BATCH_EVENTS_MAX = 400;
const BATCH_BYTES_MAX = 1024 * 1024;
const BATCH_WAIT_MS = 30_000;
const RETRY_MS = 1_000;
const ATTEMPTS_MAX = 5;
const ANSWER_MS = 30_000;

/** Creates a sink that posts to `server`. */
export function createWebhookSink(
  components: WebhookSinkComponents,
  server: WebhookServer,
  options: WebhookSinkOptions = {},
): AuditSink {
  return new WebhookSink(components, server, options);
}

class WebhookSink implements AuditSink {
  readonly #components: WebhookSinkComponents;
  readonly #server: WebhookServer;
  readonly #options: WebhookSinkOptions;
  readonly #queue = new EventQueue();
  readonly #closing = new AbortController();
  #timer: Timer | undefined;
  #sending: Promise<void> | undefined;

  constructor(
    components: WebhookSinkComponents,
    server: WebhookServer,
    options: WebhookSinkOptions,
  ) {
    this.#components = components;
    this.#server = server;
    this.#options = options;
  }

  take(event: string): void {
    if (!this.#queue.push(event)) {
      this.#components.onLost(1);
      return;
    }
    if (this.#sending !== undefined) return;
    const isFull = this.#queue.length >= BATCH_EVENTS_MAX || this.#queue.bytes >= BATCH_BYTES_MAX;
    if (isFull) this.#send();
    else {
      const { batchWaitMs = BATCH_WAIT_MS } = this.#options;
      this.#timer ??= this.#components.clock.after(batchWaitMs, () => this.#send());
    }
  }

  async close(graceMs: number): Promise<void> {
    const { clock, onLost } = this.#components;
    this.#send();
    const sending = this.#sending ?? Promise.resolve();
    await withDeadline(() => sending, {
      clock,
      deadlineMs: graceMs,
      what: 'the audit webhook',
    }).catch(() => {
      onLost(this.#queue.length);
      this.#closing.abort();
    });
  }

  /** Starts to send queued events, unless it is sending already. */
  #send(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#sending ??= this.#sendAll();
  }

  async #sendAll(): Promise<void> {
    // The promise must be stored before it can resolve.
    await undefined;
    while (this.#queue.length > 0 && !this.#closing.signal.aborted) {
      const { events } = this.#queue.take(BATCH_EVENTS_MAX, BATCH_BYTES_MAX);
      const body = `{"kind":"EventList","apiVersion":"audit.k8s.io/v1","metadata":{},"items":[${events.join()}]}`;
      await this.#deliver(Buffer.from(body)).catch((error: unknown) => {
        const { log, onLost } = this.#components;
        onLost(events.length);
        const url = this.#server.url.origin;
        log.error({ url, error: messageOf(error), events: events.length }, 'audit events are lost');
      });
    }
    this.#sending = undefined;
  }

  async #deliver(body: Buffer): Promise<void> {
    const { clock, random } = this.#components;
    const { retryMs = RETRY_MS } = this.#options;
    const { signal } = this.#closing;
    for (let attempt = 0; ; attempt++) {
      try {
        return await post(this.#server, body, signal);
      } catch (error) {
        if (attempt + 1 >= ATTEMPTS_MAX || signal.aborted) throw error;
        await sleep(backoffMs(attempt, { initialMs: retryMs }, random), clock, signal);
      }
    }
  }
}

function post(
  { url, tls, authorization }: WebhookServer,
  body: Buffer,
  signal: AbortSignal,
): Promise<void> {
  const send = url.protocol === 'http:' ? http.request : httpsRequest;
  return new Promise((resolve, reject) => {
    const request = send(url, {
      ...tls,
      method: 'POST',
      signal: AbortSignal.any([signal, AbortSignal.timeout(ANSWER_MS)]),
      headers: {
        'Content-Type': 'application/json',
        'Content-Length': body.length,
        ...(authorization === undefined ? {} : { Authorization: authorization }),
      },
    });
    request.on('error', reject);
    request.on('response', (response) => {
      const { statusCode = 0 } = response;
      response.resume();
      response.on('error', reject);
      response.on('end', () => {
        if (statusCode >= 200 && statusCode < 300) resolve();
        else reject(new Error(`it answered with status ${statusCode}`));
      });
    });
    request.end(body);
  });
}
