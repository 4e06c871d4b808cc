/**
 * The audit log: builds the events that the audit policy selects, after the response is sent, for
 * sinks that never block a request.
 */

import { randomUUID } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import type { Clock } from '../../lib/clock.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { counter, type Series } from '../../lib/instruments.ts';
import type { Registry } from '../../lib/metrics.ts';
import { receivedBody } from '../http/body.ts';
import { type AnswerObserver, observeAnswer } from '../http/exchange.ts';
import { decodeProtobuf } from '../protobuf/decode.ts';
import type { HttpRequest, UserInfo } from '../types.ts';
import {
  auditEvent,
  isAtLeast,
  OBJECT_BYTES_MAX,
  type RequestFacts,
  type StageFacts,
  truncated,
} from './event.ts';
import type { AuditPolicy, Stage } from './policy.ts';
import { type AuditedRequest, type Recording, recordingOf } from './rules.ts';

/** Destination of audit events. */
export interface AuditSink {
  /** Accepts one event's JSON, or drops and counts it. Never waits, never throws. */
  take(event: string): void;
  /** Delivers queued events, as far as possible within `graceMs`. */
  close(graceMs: number): Promise<void>;
}

export type AuditLogComponents = {
  readonly sinks: readonly AuditSink[];
  readonly clock: Clock;
  readonly metrics: Registry;
};

/** One request as received. */
export type Audited = {
  readonly request: HttpRequest;
  readonly response: ServerResponse;
  readonly attributes: AuditedRequest;
  readonly apiVersion?: string;
};

const CLOSE_GRACE_MS = 2_000;
/** A client's Audit-ID is kept if it is well-formed, so that clients find their requests again. */
const AUDIT_ID = /^[\w.:-]{1,64}$/;

/** Builds and emits events. */
export type AuditEmitter = { readonly clock: Clock; readonly emit: (event: object) => void };

const ANNOTATION_CHARS_MAX = 10_000;

const EVENTS = counter(
  'apiserver_audit_event_total',
  'Audit events generated and sent to the audit backends.',
);
const LEVELS = counter(
  'apiserver_audit_level_total',
  'Requests by the level at which the audit policy has them noted.',
  ['level'],
);

/** The audit log of one API server. */
export class AuditLog {
  readonly #components: AuditLogComponents;
  readonly #policy: AuditPolicy;
  readonly #events: Series;

  constructor(components: AuditLogComponents, policy: AuditPolicy) {
    this.#components = components;
    this.#policy = policy;
    this.#events = components.metrics.own.of(EVENTS);
    components.metrics.own.declare(LEVELS);
  }

  /** Starts the audit of an HTTP request; undefined if the policy does not cover it. */
  begin(audited: Audited): AuditTrail | undefined {
    const entry = this.note(audited.attributes, () => factsOf(audited));
    return entry && new AuditTrail(audited, entry);
  }

  /**
   * Starts the audit of any other request; undefined if the policy does not cover it, and then
   * `facts` is not called.
   */
  note(
    request: AuditedRequest,
    facts: () => Omit<RequestFacts, 'request' | 'receivedMs'>,
  ): AuditEntry | undefined {
    const recording = recordingOf(this.#policy, request);
    this.#components.metrics.own.of(LEVELS, recording.level).add();
    if (recording.level === 'None') return undefined;
    const { clock } = this.#components;
    const known = { ...facts(), request, receivedMs: clock.nowMs() };
    return new AuditEntry(recording, known, { clock, emit: (event) => this.#emit(event) });
  }

  /** Delivers queued events. */
  async close(): Promise<void> {
    await Promise.all(this.#components.sinks.map((sink) => sink.close(CLOSE_GRACE_MS)));
  }

  #emit(event: object): void {
    this.#events.add();
    const line = JSON.stringify(event);
    for (const sink of this.#components.sinks) sink.take(line);
  }
}

/** The audit of one HTTP request. */
export class AuditTrail implements AnswerObserver {
  readonly #audited: Audited;
  readonly #entry: AuditEntry;
  readonly annotate: AuditEntry['annotate'];
  #begun: number | undefined;
  #answer: { readonly type: string; readonly parts: readonly Buffer[] } | undefined;

  constructor(audited: Audited, entry: AuditEntry) {
    this.#audited = audited;
    this.#entry = entry;
    this.annotate = entry.annotate;
    observeAnswer(audited.response, this);
  }

  /** The request is impersonated. */
  impersonates(user: UserInfo): void {
    this.#entry.impersonated = user;
  }

  onBegun(code: number): void {
    if (this.#begun !== undefined) return;
    this.#begun = code;
    this.#entry.reach('ResponseStarted', { code });
  }

  onBody(code: number, type: string, parts: readonly Buffer[]): void {
    const isWanted =
      isAtLeast(this.#entry.recording.level, 'RequestResponse') ||
      code >= 400 ||
      this.#audited.attributes.verb === 'create';
    if (isWanted) this.#answer = { type, parts };
  }

  /** The request has ended. Never rejects. */
  async end(): Promise<void> {
    const { request, response } = this.#audited;
    const isSent = response.headersSent || this.#begun !== undefined;
    const wantsBody = isAtLeast(this.#entry.recording.level, 'Request');
    const body = wantsBody ? await bodyOf(request) : undefined;
    const { type = '', parts } = this.#answer ?? {};
    const isInPieces = isSent && parts === undefined && this.#begun === undefined;
    this.#entry.reach('ResponseComplete', {
      // A client that disconnected received no status code.
      code: isSent ? (this.#begun ?? response.statusCode) : 0,
      requestObject: body && objectOf(request.headers['content-type'] ?? '', [body]),
      responseObject: parts ? objectOf(type, parts) : isInPieces ? truncated : undefined,
    });
  }
}

function factsOf({ request, response, apiVersion }: Audited) {
  const given = String(request.headers['audit-id'] ?? '');
  const auditId = AUDIT_ID.test(given) ? given : randomUUID();
  if (!response.headersSent) response.setHeader('Audit-Id', auditId);
  return {
    auditId,
    uri: request.url ?? '/',
    ...(apiVersion === undefined ? {} : { apiVersion }),
    sourceIPs: sourcesOf(request),
    userAgent: request.headers['user-agent'] ?? '',
  };
}

/** The body that was read; undefined if the client disconnected before its end. */
async function bodyOf(request: HttpRequest): Promise<Buffer | undefined> {
  const bytes = await receivedBody(request)?.catch(() => undefined);
  return bytes === undefined || bytes.length === 0 ? undefined : bytes;
}

/** The value of a body; undefined if it is not an API object. */
function objectOf(type: string, parts: readonly Buffer[]): unknown {
  let size = 0;
  for (const part of parts) size += part.length;
  if (size > OBJECT_BYTES_MAX) return truncated;
  const bytes = Buffer.concat(parts);
  try {
    if (type.includes('protobuf')) return decodeProtobuf(bytes);
    return parseJson(bytes.toString('utf8'));
  } catch {
    // YAML, a proxied page, or an invalid body: the text is still evidence.
    return type.includes('yaml') || type.includes('json') ? bytes.toString('utf8') : undefined;
  }
}

/** `sourceIPs`: the forwarding headers, as far as given, and the peer's address. */
function sourcesOf({ headers, socket }: HttpRequest): string[] {
  const forwarded = [headers['x-forwarded-for'] ?? []].flat().flatMap((text) => text.split(','));
  const all = [...forwarded, headers['x-real-ip'] ?? [], socket.remoteAddress ?? []].flat();
  const addresses = all.map((text) => text.trim().replace(/^::ffff:/, '')).filter(Boolean);
  return [...new Set(addresses)];
}

/** The audit data of one request, stage by stage. */
class AuditEntry {
  readonly recording: Recording;
  readonly #facts: RequestFacts;
  readonly #desk: AuditEmitter;
  readonly #annotations: Record<string, string> = {};
  /** The impersonated user, if any. */
  impersonated: UserInfo | undefined;

  constructor(recording: Recording, facts: RequestFacts, desk: AuditEmitter) {
    this.recording = recording;
    this.#facts = facts;
    this.#desk = desk;
    this.reach('RequestReceived');
  }

  /** Adds an audit annotation; the first of a name wins. */
  readonly annotate = (name: string, text: string): void => {
    this.#annotations[name] ??= text.slice(0, ANNOTATION_CHARS_MAX);
  };

  /** Emits the event of a stage, unless the policy omits it. */
  reach(
    stage: Stage,
    outcome: Pick<StageFacts, 'code' | 'requestObject' | 'responseObject'> = {},
  ): void {
    if (this.recording.omitStages.has(stage)) return;
    const { clock, emit } = this.#desk;
    const { impersonated } = this;
    const annotations = this.#annotations;
    const now = { stage, atMs: clock.nowMs(), impersonated, annotations, ...outcome };
    emit(auditEvent(this.recording, this.#facts, now));
  }
}
