/**
 * Event recorder (core/v1 Event). Recording never blocks and never fails: events go into a bounded
 * queue, the oldest are dropped when the API cannot keep up. As in client-go, a repeated event
 * increments the count of the existing one; many events about one object that differ only in their
 * message are combined; and the rate of events per object is limited.
 */

import { sleep } from '../lib/async.ts';
import { BoundedQueue } from '../lib/bounded-queue.ts';
import type { Clock } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import { isoSeconds } from '../lib/iso-seconds.ts';
import type { Logger } from '../lib/logger.ts';
import { TokenBucket } from '../lib/token-bucket.ts';
import type { KubeObject } from '../resources/types.ts';
import { isForbidden, isNotFound, isTransient } from './errors.ts';
import type { Client, KindMap } from './types.ts';

export type EventType = 'Normal' | 'Warning';

/** The object of an event: a built-in object or an ObjectReference. */
export type EventSubject = {
  readonly apiVersion?: string | undefined;
  readonly kind?: string | undefined;
  readonly metadata: Pick<KubeObject['metadata'], 'name' | 'namespace' | 'uid' | 'resourceVersion'>;
  /** A field of the object: `spec.containers{web}`. */
  readonly fieldPath?: string | undefined;
};

export interface EventRecorder {
  /**
   * Records an event. `reason` is one CamelCase word, `message` a sentence. Never throws, never
   * waits.
   */
  event(subject: EventSubject, type: EventType, reason: string, message: string): void;
  /** Resolves when all earlier events have been written or dropped. */
  flush(): Promise<void>;
  /** Drops the queue; later events are ignored. */
  stop(): void;
}

export type EventRecorderOptions = {
  readonly client: Client;
  readonly clock: Clock;
  readonly logger: Logger;
  /** source.component: `kubelet`, `default-scheduler`, `deployment-controller`. */
  readonly component: string;
  /** source.host: the node's name, for node agents. */
  readonly host?: string;
};

/** Most events in the queue. */
const QUEUE_MAX = 1_000;
/** Events whose names and counts are cached. */
const KNOWN_MAX = 4_096;
/** Events that differ only in their message, within the window, before they are combined. */
const SIMILAR_MAX = 10;
const SIMILAR_WINDOW_MS = 600_000;
/** The limit of each object's events. */
const RATE = { burst: 25, everyMs: 300_000 };
/**
 * Attempts to write one event while the API returns transient errors, and the delay between them.
 */
const ATTEMPTS_MAX = 5;
const RETRY_MS = 1_000;
const MESSAGE_LENGTH_MAX = 1_024;

type Note = {
  readonly subject: EventSubject;
  readonly type: EventType;
  readonly reason: string;
  readonly message: string;
  readonly atMs: number;
};
type Known = { readonly name: string; readonly namespace: string; count: number };
type Similar = { readonly messages: Set<string>; sinceMs: number };

/** Creates the recorder of one component. */
export function createEventRecorder(options: EventRecorderOptions): EventRecorder {
  return new Recorder(options);
}

class Recorder implements EventRecorder {
  readonly #options: EventRecorderOptions;
  readonly #queue = new BoundedQueue<Note>(QUEUE_MAX);
  readonly #known = new Map<string, Known>();
  readonly #similar = new Map<string, Similar>();
  readonly #buckets = new Map<string, TokenBucket>();
  readonly #stop = new AbortController();
  #running: Promise<void> | undefined;
  #dropped = 0;

  constructor(options: EventRecorderOptions) {
    this.#options = options;
  }

  event(subject: EventSubject, type: EventType, reason: string, message: string): void {
    if (this.#stop.signal.aborted) return;
    const atMs = this.#options.clock.nowMs();
    if (!this.#allowed(subject, atMs)) return;
    if (this.#queue.full) {
      this.#queue.shift();
      this.#dropped++;
    }
    const text =
      message.length > MESSAGE_LENGTH_MAX
        ? `${message.slice(0, MESSAGE_LENGTH_MAX - 3)}...`
        : message;
    this.#queue.push({ subject: referenceOf(subject), type, reason, message: text, atMs });
    this.#running ??= this.#drain();
  }

  async flush(): Promise<void> {
    while (this.#running !== undefined) await this.#running;
  }

  stop(): void {
    this.#stop.abort();
    this.#queue.drain();
  }

  async #drain(): Promise<void> {
    // The caller's turn ends before the first write starts.
    await Promise.resolve();
    for (let note = this.#queue.shift(); note !== undefined; note = this.#queue.shift()) {
      await this.#write(note);
    }
    if (this.#dropped > 0) {
      const { logger, component } = this.#options;
      logger.warn({ component, dropped: this.#dropped }, 'events were dropped: the queue was full');
      this.#dropped = 0;
    }
    this.#running = undefined;
  }

  async #write(note: Note): Promise<void> {
    const { clock, logger } = this.#options;
    const message = this.#combine(note);
    const key = noteKey(note, message);
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#createOrRaise(note, message, key);
        return;
      } catch (error) {
        const again = isTransient(error) && attempt < ATTEMPTS_MAX && !this.#stop.signal.aborted;
        if (!again) {
          // A terminating namespace accepts no more events; they are not needed.
          const facts = { reason: note.reason, object: note.subject.metadata.name, error };
          if (!isForbidden(error) && !isNotFound(error))
            logger.warn(facts, `an event could not be written: ${messageOf(error)}`);
          return;
        }
      }
      await sleep(RETRY_MS, clock, this.#stop.signal).catch(() => {});
    }
  }

  async #createOrRaise(note: Note, message: string, key: string): Promise<void> {
    const { client } = this.#options;
    const known = this.#known.get(key);
    const timestamp = isoSeconds(note.atMs);
    if (known !== undefined) {
      const body = { count: known.count + 1, lastTimestamp: timestamp };
      try {
        const { namespace, name } = known;
        await client.patch('Event', { namespace, name }, { type: 'merge', body });
        known.count++;
        return;
      } catch (error) {
        // The Event has expired meanwhile: create a new one.
        if (!isNotFound(error)) throw error;
        this.#known.delete(key);
      }
    }
    const event = this.#eventOf(note, message, timestamp);
    await client.create('Event', event);
    const namespace = event.metadata.namespace ?? 'default';
    remember(this.#known, key, { name: event.metadata.name, namespace, count: 1 }, KNOWN_MAX);
  }

  #eventOf(note: Note, message: string, timestamp: string): KindMap['Event'] {
    const { component, host } = this.#options;
    const { subject } = note;
    const namespace = subject.metadata.namespace ?? 'default';
    // The object's name and a hexadecimal timestamp in nanoseconds, as in client-go.
    const suffix = (BigInt(Math.trunc(note.atMs)) * 1_000_000n + nextSequence()).toString(16);
    return {
      apiVersion: 'v1',
      kind: 'Event',
      metadata: { name: `${subject.metadata.name}.${suffix}`, namespace },
      involvedObject: {
        ...(subject.apiVersion === undefined ? {} : { apiVersion: subject.apiVersion }),
        ...(subject.kind === undefined ? {} : { kind: subject.kind }),
        ...(subject.fieldPath === undefined ? {} : { fieldPath: subject.fieldPath }),
        ...subject.metadata,
      },
      type: note.type,
      reason: note.reason,
      message,
      source: host === undefined ? { component } : { component, host },
      reportingComponent: component,
      reportingInstance: host ?? '',
      firstTimestamp: timestamp,
      lastTimestamp: timestamp,
      count: 1,
    };
  }

  /** Returns the message, or the combined form once too many events differ only in it. */
  #combine(note: Note): string {
    const key = noteKey(note, '');
    let similar = this.#similar.get(key);
    if (similar === undefined || Math.abs(note.atMs - similar.sinceMs) > SIMILAR_WINDOW_MS) {
      similar = { messages: new Set(), sinceMs: note.atMs };
      remember(this.#similar, key, similar, KNOWN_MAX);
    }
    if (similar.messages.has(note.message)) return note.message;
    if (similar.messages.size >= SIMILAR_MAX)
      return `(combined from similar events): ${note.message}`;
    similar.messages.add(note.message);
    return note.message;
  }

  #allowed(subject: EventSubject, atMs: number): boolean {
    const key = subject.metadata.uid ?? `${subject.metadata.namespace}/${subject.metadata.name}`;
    let bucket = this.#buckets.get(key);
    if (bucket === undefined) {
      bucket = new TokenBucket(RATE);
      remember(this.#buckets, key, bucket, KNOWN_MAX);
    }
    return bucket.maybeTake(atMs);
  }
}

let sequence = 0n;
/** Distinguishes names generated within one millisecond. */
function nextSequence(): bigint {
  sequence = (sequence + 1n) % 1_000_000n;
  return sequence;
}

/** Copies the referenced fields only: the queue must not keep the whole object in memory. */
function referenceOf(subject: EventSubject): EventSubject {
  const { name, namespace, uid, resourceVersion } = subject.metadata;
  const { apiVersion, kind, fieldPath } = subject;
  return { apiVersion, kind, fieldPath, metadata: { name, namespace, uid, resourceVersion } };
}

function noteKey(note: Note, message: string): string {
  const { apiVersion, kind, fieldPath, metadata } = note.subject;
  const who = [apiVersion, kind, metadata.namespace, metadata.name, metadata.uid, fieldPath];
  // Combined events increment one Event, whatever their latest message.
  const text = message.startsWith('(combined') ? '(combined)' : message;
  return [...who, note.type, note.reason, text].join('\n');
}

/** Adds an entry and keeps the newest `limit`. */
function remember<V>(map: Map<string, V>, key: string, value: V, limit: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size <= limit) return;
  const [oldest] = map.keys();
  if (oldest !== undefined) map.delete(oldest);
}
