/**
 * Watches as streams of JSON lines, or of length-prefixed protobuf messages. A frame is encoded
 * once per event and representation, however many clients watch. A client that does not read gets
 * an error event if possible, and is disconnected.
 */

import type { ServerResponse } from 'node:http';
import type { Clock } from '../../lib/clock.ts';
import { hasCode } from '../../lib/errors.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { invariant } from '../../lib/invariant.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { StoredObject } from '../../store/types.ts';
import { formOf } from '../objects/versions.ts';
import { encodeProtobuf, watchFrame } from '../protobuf/envelope.ts';
import { type ApiError, toApiError } from '../status.ts';
import { type IncludeObject, partialMetadata, type TableOptions, table } from '../table/table.ts';
import type { ApiVerbs, Target, WatchEvent, WatchHandle } from '../types.ts';
import { isDestroyed } from './drain.ts';
import { tooSlow } from './errors.ts';
import { type Exchange, observerOf } from './exchange.ts';
import type { FrameCache } from './frame-cache.ts';
import { listMetadata } from './list-bytes.ts';
import { type Format, PROTOBUF, type Representation } from './negotiate.ts';
import type { ProtobufObjects } from './protobuf-objects.ts';
import { addWarnings, commonHeaders } from './respond.ts';
import type { SendBacklog } from './send-backlog.ts';

/** The representation of one watch. */
export type WatchView = {
  readonly target: Target;
  readonly representation: Representation;
  readonly include: IncludeObject;
  /** The columns and cells of a table. Default: those that the target's kind always has. */
  readonly tableKind?: TableOptions['kind'];
  readonly verbs: Pick<ApiVerbs, 'bytesOf'>;
  readonly clock: Clock;
  readonly frames: FrameCache;
  readonly protobuf: ProtobufObjects;
  readonly backlog: SendBacklog;
};

type ObjectEvent = 'ADDED' | 'MODIFIED' | 'DELETED';

/** Maximum size of one write, and so of the memory held for a client that does not read. */
const BATCH_BYTES_MAX = 64 * 1024;
/** How long a disconnected client has to read the error. */
const CUT_GRACE_MS = 5_000;

/**
 * Writes events to the response until the watch or the client ends. If the watch itself fails, as
 * when a conversion webhook is down, the client gets an error event, and the promise rejects with
 * the error so that the server can log it.
 */
export async function streamWatch(
  response: ServerResponse,
  handle: WatchHandle,
  view: WatchView,
  exchange: Pick<Exchange, 'warnings' | 'signal'>,
): Promise<void> {
  const isProtobuf = view.representation.format === 'protobuf';
  const contentType = isProtobuf ? `${PROTOBUF};stream=watch` : 'application/json';
  const headers = commonHeaders(response, contentType);
  addWarnings(headers, exchange.warnings);
  response.writeHead(200, headers);
  // The client must learn at once that its watch has started, even if there is no event for an
  // hour.
  response.flushHeaders();
  observerOf(response)?.onBegun(200);
  const onClose = () => handle.close();
  response.once('close', onClose);
  const encoder = new FrameEncoder(view);
  try {
    for await (const events of handle) {
      for (const chunk of encoder.encode(events)) {
        if (!response.write(chunk)) await view.backlog.drained(response);
      }
    }
    response.end();
  } catch (error) {
    if (hasCode(error, 'stream-closed') || isDestroyed(response)) return void response.destroy();
    // A server that closes aborts a pending conversion. That is no failure of the webhook, and the
    // client can resume its watch at another replica.
    if (exchange.signal.aborted) return void response.end();
    const isSlow = hasCode(error, 'deadline-exceeded', 'overloaded');
    endWithError(response, view, isSlow ? tooSlow() : toApiError(error));
    if (!isSlow) throw error;
  } finally {
    response.off('close', onClose);
    handle.close();
  }
}

/**
 * A client that resumes reading learns why its watch ended; one that does not is disconnected after
 * a moment.
 */
function endWithError(response: ServerResponse, view: WatchView, { status }: ApiError): void {
  const { clock, representation } = view;
  const { format } = representation;
  response.end(frameOf(format, 'ERROR', Buffer.from(JSON.stringify(status))));
  const timer = clock.after(CUT_GRACE_MS, () => response.destroy());
  response.once('close', () => timer.cancel());
}

/** Encodes batches of events as chunks of frames for one watch. */
export class FrameEncoder {
  readonly #view: WatchView;
  /** Only the first frame of a table has the columns; clients remember them. */
  #columnsSent = false;
  /** Cache key of the representation; together with an event's type, that of its frame. */
  readonly #form: string;
  readonly #ids: Readonly<Record<ObjectEvent, string>>;

  constructor(view: WatchView) {
    this.#view = view;
    const { format, shape, metaVersion } = view.representation;
    this.#form = view.frames.shared(`${format} ${shape} ${metaVersion} ${formOf(view.target)}`);
    const id = (type: ObjectEvent) => view.frames.shared(`${type} ${this.#form}`);
    this.#ids = { ADDED: id('ADDED'), MODIFIED: id('MODIFIED'), DELETED: id('DELETED') };
  }

  *encode(events: readonly WatchEvent[]): Generator<Buffer> {
    const { frames } = this.#view;
    const batchId = this.#batchId();
    const known = batchId === undefined ? undefined : frames.batch(events, batchId);
    if (known !== undefined) {
      yield known;
      return;
    }
    let batch: Buffer[] = [];
    let size = 0;
    for (const event of events) {
      const frame = this.#frame(event);
      batch.push(frame);
      size += frame.length;
      if (size < BATCH_BYTES_MAX) continue;
      yield joinFrames(batch);
      batch = [];
      size = 0;
    }
    if (batch.length === 0) return;
    const rest = joinFrames(batch);
    const whole = batch.length === events.length;
    if (whole && batchId !== undefined) frames.keepBatch(events, batchId, rest);
    yield rest;
  }

  /**
   * The cache key under which watches share the bytes of a batch. Undefined for a table whose
   * columns are not sent yet, because its next batch cannot be shared.
   */
  #batchId(): string | undefined {
    const { representation, include, clock } = this.#view;
    if (representation.shape !== 'Table') return this.#form;
    if (!this.#columnsSent) return undefined;
    // Rows show ages, in seconds.
    return `${this.#form} ${include} ${Math.floor(clock.nowMs() / 1000)}`;
  }

  #frame(event: WatchEvent): Buffer {
    const { format } = this.#view.representation;
    switch (event.type) {
      case 'ERROR':
        return frameOf(format, 'ERROR', Buffer.from(JSON.stringify(event.status)));
      case 'BOOKMARK':
        return frameOf(format, 'BOOKMARK', this.#bookmark(event.bytes, event.revision));
      default:
        return this.#objectFrame(event.type, event.item);
    }
  }

  #objectFrame(type: ObjectEvent, item: StoredObject): Buffer {
    const { representation, frames } = this.#view;
    const { format, shape } = representation;
    if (shape === 'Table') {
      // Table frames are not cached: a later watch would show different ages in its rows.
      const withColumns = !this.#columnsSent;
      this.#columnsSent = true;
      return frameOf(format, type, this.#table(item, withColumns));
    }
    return frames.frame(item, this.#ids[type], () => this.#sharedFrame(type, item));
  }

  #sharedFrame(type: string, item: StoredObject): Buffer {
    const { target, representation, protobuf } = this.#view;
    if (representation.format !== 'protobuf') return frameOf('json', type, this.#shaped(item));
    return watchFrame(type, protobuf.enveloped(target, representation, item));
  }

  #shaped(item: StoredObject): Buffer {
    const { target, representation, verbs } = this.#view;
    if (representation.shape === 'Object') return verbs.bytesOf(target, item);
    return Buffer.from(partialMetadata(item, representation.metaVersion));
  }

  #table(item: StoredObject, withColumns: boolean): Buffer {
    const { target, representation, include, verbs, clock } = this.#view;
    const options = {
      kind: this.#view.tableKind ?? target.kind,
      metaVersion: representation.metaVersion,
      include,
      nowMs: clock.nowMs(),
      bytesOf: (one: StoredObject) => verbs.bytesOf(target, one),
    };
    return table(options, [item], listMetadata({ revision: item.revision }), withColumns);
  }

  /** A bookmark keeps its annotations (`k8s.io/initial-events-end`) in every representation. */
  #bookmark(bytes: Buffer, revision: number): Buffer {
    const { shape, metaVersion } = this.#view.representation;
    if (shape === 'Object') return bytes;
    const { metadata } = parseJson(bytes.toString()) as KubeObject;
    const partial = {
      kind: 'PartialObjectMetadata',
      apiVersion: `meta.k8s.io/${metaVersion}`,
      metadata,
    };
    if (shape !== 'Table') return Buffer.from(JSON.stringify(partial));
    return Buffer.from(
      JSON.stringify({
        kind: 'Table',
        apiVersion: `meta.k8s.io/${metaVersion}`,
        metadata: { resourceVersion: String(revision) },
        columnDefinitions: null,
        rows: [{ cells: [], object: partial }],
      }),
    );
  }
}

/** A single frame is sent without a copy, from shared memory. */
function joinFrames(frames: readonly Buffer[]): Buffer {
  const [only] = frames;
  return only !== undefined && frames.length === 1 ? only : Buffer.concat(frames);
}

const SUFFIX = Buffer.from('}\n');

/** An event around an object's JSON. */
function frameOf(format: Format, type: string, object: Buffer): Buffer {
  if (format === 'protobuf') {
    const encoded = encodeProtobuf(parseJson(object.toString()));
    invariant(encoded !== undefined, 'only what has a message is watched in protobuf', { type });
    return watchFrame(type, [encoded]);
  }
  return Buffer.concat([Buffer.from(`{"type":"${type}","object":`), object, SUFFIX]);
}
