/** One request in progress: URL, user, and response. */

import type { ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import type { HttpRequest, RequestContext, UserInfo } from '../types.ts';
import type { Query } from './query.ts';

export type Exchange = {
  readonly request: HttpRequest;
  readonly response: ServerResponse;
  /** Path of the URL, still percent-encoded. */
  readonly path: string;
  readonly query: Query;
  readonly user: UserInfo;
  /** Fires when the client goes away, the deadline passes or the server closes. */
  readonly signal: AbortSignal;
  readonly warnings: string[];
  readonly waits?: RequestContext['waits'];
  /** Set if the request is audited. */
  readonly annotate?: RequestContext['annotate'];
  /**
   * Set when the client asked for an upgrade (WebSocket, SPDY): the raw connection and the bytes
   * already read from it.
   */
  readonly upgrade?: { readonly socket: Duplex; readonly head: Buffer } | undefined;
  /**
   * Set if the request came through a console port link: the part of the URL before `path`. This is
   * a secret.
   */
  readonly link?: string | undefined;
  /** Removes the deadline: for watches and streams. */
  readonly withoutDeadline: () => void;
  /**
   * Reports that flow control limits this request: it no longer counts towards the server's general
   * limit.
   */
  readonly underFlowControl: () => void;
  /**
   * Releases the request's flow control seats early. A watch calls it once it has started, and so
   * do the long-running requests below /skein/v1. A list calls it when its client is slow to read.
   */
  readonly begun?: () => void;
};

/** Observers of a response, decoupled from the code that writes it (for the audit log). */
export interface AnswerObserver {
  /** The head of a long-running response was sent: a watch, a session, a log. */
  onBegun(code: number): void;
  /** A complete body, before compression. The bytes may be those of the store: read only. */
  onBody(code: number, contentType: string, parts: readonly Buffer[]): void;
}

const OBSERVER = Symbol('response observer');
type Observed = Pick<ServerResponse, 'req'> & { [OBSERVER]?: AnswerObserver };

/** The RequestContext of an exchange, for the verbs. */
export function contextOf({ user, signal, warnings, waits, annotate }: Exchange): RequestContext {
  return { user, signal, warnings, waits, annotate };
}

/** Registers `observer` for the response. */
export function observeAnswer(response: Observed, observer: AnswerObserver): void {
  response[OBSERVER] = observer;
}

/** The observer of the response; undefined if there is none. */
export function observerOf(response: Observed): AnswerObserver | undefined {
  return response[OBSERVER];
}
