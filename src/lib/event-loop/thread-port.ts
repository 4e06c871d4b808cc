/**
 * One end of a connection between two threads of the process: whole messages, in order. All
 * messages of one turn of the event loop are sent as one batch, encoded as between nodes: a
 * separate message costs more than its contents.
 */

import type { MessagePort } from 'node:worker_threads';
import { decode, encodeApart } from '../codec.ts';
import { atTurnEnd } from './turn-end.ts';

export interface ThreadPort {
  /**
   * Posts a value of plain objects, arrays, strings, numbers and bytes. Does nothing once closed.
   */
  post(message: unknown): void;
  /** Like `post`, but the message waits for the next `post` or `send`. It keeps its place. */
  hold(message: unknown): void;
  /** Sends the held messages at the end of this turn. */
  send(): void;
  /** Calls `action` when the messages posted so far are sent, before another can be posted. */
  whenSent(action: () => void): void;
  /** Sets the handler, once; earlier messages are kept for it. */
  receive(handler: (message: unknown) => void): void;
  close(): void;
}

/** Wraps a MessagePort. */
export function threadPort(port: MessagePort): ThreadPort {
  let outgoing: unknown[] = [];
  let onSent: (() => void)[] = [];
  let closed = false;
  let isDue = false;
  const flush = () => {
    isDue = false;
    const batch = outgoing;
    outgoing = [];
    const actions = onSent;
    onSent = [];
    for (const action of actions) action();
    if (closed || batch.length === 0) return;
    const bytes = encodeApart(batch);
    port.postMessage(bytes, [bytes.buffer]);
  };
  const send = () => {
    if (isDue || outgoing.length === 0) return;
    isDue = true;
    atTurnEnd(flush);
  };
  return {
    post(message) {
      outgoing.push(message);
      send();
    },
    hold: (message) => void outgoing.push(message),
    send,
    whenSent(action) {
      if (outgoing.length === 0) action();
      else onSent.push(action);
    },
    receive(handler) {
      port.on('message', (bytes: Uint8Array) => {
        for (const message of decode(Buffer.from(bytes.buffer)) as unknown[]) handler(message);
      });
    },
    close() {
      // Messages of this turn are still sent.
      flush();
      closed = true;
      port.close();
    },
  };
}
