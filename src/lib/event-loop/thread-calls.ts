/**
 * RPC between two threads over a ThreadPort, in both directions: `call` waits for an answer, `tell`
 * does not. Both arrive in order. Errors keep their code; an aborted AbortSignal cancels the call
 * on the other side.
 */

import { abortError } from '../async.ts';
import { SkeinError, toOperational, toSkeinError } from '../errors.ts';
import { InFlightMap } from '../in-flight-map.ts';
import type { ThreadPort } from './thread-port.ts';

/**
 * Receives the decoded arguments; `signal` is present if the caller can cancel, and fires when it
 * does.
 */
export type CallHandler = (args: readonly unknown[], signal: AbortSignal | undefined) => unknown;
/**
 * Calls `answer` once, or throws. Returns the function that is called if the caller cancels first.
 */
export type CallbackHandler = (
  args: readonly unknown[],
  answer: (value: unknown) => void,
) => () => void;
export type TellHandler = (args: readonly unknown[]) => void;

const CALL = 0;
const WITHDRAWABLE_CALL = 1;
const ANSWER = 2;
const FAILURE = 3;
const WITHDRAWAL = 4;
const TELL = 5;

type Call = {
  readonly id: number;
  readonly method: string;
  readonly args: readonly unknown[];
  readonly isWithdrawable: boolean;
};

type Waiting = {
  readonly resolve: (answer: unknown) => void;
  readonly reject: (error: SkeinError) => void;
};

/** One end of the connection. */
export class ThreadCalls {
  readonly #port: ThreadPort;
  readonly #handlers = new Map<string, CallHandler>();
  readonly #callbackHandlers = new Map<string, CallbackHandler>();
  readonly #listeners = new Map<string, TellHandler>();
  readonly #waiting = new InFlightMap<number, Waiting>();
  /** Cancels each cancellable call of the other side that is running. */
  readonly #served = new InFlightMap<number, (reason: SkeinError) => void>();
  #lastId = 0;
  #ended: SkeinError | undefined;

  readonly #onError: (error: unknown, method: string) => void;

  /** @param onError receives the errors of listeners, which no caller awaits. */
  constructor(port: ThreadPort, onError: (error: unknown, method: string) => void) {
    this.#port = port;
    this.#onError = onError;
    port.receive((message) => this.#take(message as readonly unknown[]));
  }

  /** Registers the handler of `method`; its errors reach the caller. */
  serve(method: string, handler: CallHandler): void {
    this.#handlers.set(method, handler);
  }

  /** Like `serve`, for a method that is too frequent for a promise and an AbortSignal per call. */
  serveByCallback(method: string, handler: CallbackHandler): void {
    this.#callbackHandlers.set(method, handler);
  }

  /** Registers the listener for `tell` messages of `method`. */
  listen(method: string, listener: TellHandler): void {
    this.#listeners.set(method, listener);
  }

  tell(method: string, ...args: readonly unknown[]): void {
    if (this.#ended === undefined) this.#port.post([TELL, method, args]);
  }

  /** Like `tell`, but the message waits for the next other message, or for `send`. */
  tellLater(method: string, ...args: readonly unknown[]): void {
    if (this.#ended === undefined) this.#port.hold([TELL, method, args]);
  }

  /** Sends the messages of `tellLater` at the end of this turn. */
  send(): void {
    this.#port.send();
  }

  /**
   * Resolves with the handler's answer. Rejects with its error, with that of `signal`, or when the
   * connection ends.
   */
  call(method: string, args: readonly unknown[], signal?: AbortSignal): Promise<unknown> {
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    if (signal?.aborted) return Promise.reject(abortError(signal));
    const id = ++this.#lastId;
    this.#port.post([signal === undefined ? CALL : WITHDRAWABLE_CALL, id, method, args]);
    return new Promise((resolve, reject) => {
      if (signal === undefined) {
        this.#waiting.set(id, { resolve, reject });
        return;
      }
      const onAbort = () => {
        this.#waiting.delete(id);
        const error = abortError(signal);
        this.#port.post([WITHDRAWAL, id, error.code, error.message, error.retryable]);
        reject(error);
      };
      signal.addEventListener('abort', onAbort, { once: true });
      const settled = () => signal.removeEventListener('abort', onAbort);
      this.#waiting.set(id, {
        resolve: (answer) => {
          settled();
          resolve(answer);
        },
        reject: (error) => {
          settled();
          reject(error);
        },
      });
    });
  }

  /** Calls `action` when the messages posted so far are sent; later ones go in another batch. */
  whenSent(action: () => void): void {
    this.#port.whenSent(action);
  }

  /**
   * Closes the connection: pending calls reject with `reason`, and running handlers are cancelled.
   */
  end(reason: SkeinError = new SkeinError('aborted', 'the other thread has ended')): void {
    if (this.#ended !== undefined) return;
    this.#ended = reason;
    for (const { reject } of this.#waiting.values()) reject(reason);
    this.#waiting.clear();
    for (const cancel of this.#served.values()) cancel(reason);
    this.#served.clear();
    this.#port.close();
  }

  #take(message: readonly unknown[]): void {
    if (this.#ended !== undefined) return;
    const [kind, first, second, third] = message;
    switch (kind) {
      case TELL:
        this.#callListener(first as string, second as readonly unknown[]);
        return;
      case ANSWER:
        this.#settle(first as number)?.resolve(second);
        return;
      case FAILURE:
        this.#settle(first as number)?.reject(errorIn(message));
        return;
      case WITHDRAWAL:
        this.#served.get(first as number)?.(errorIn(message));
        return;
      default: {
        const call = {
          id: first as number,
          method: second as string,
          args: third as readonly unknown[],
          isWithdrawable: kind === WITHDRAWABLE_CALL,
        };
        const handler = this.#callbackHandlers.get(call.method);
        if (handler === undefined) void this.#serve(call);
        else this.#serveByCallback(call, handler);
      }
    }
  }

  #callListener(method: string, args: readonly unknown[]): void {
    try {
      this.#listeners.get(method)?.(args);
    } catch (error) {
      this.#onError(error, method);
    }
  }

  #settle(id: number): Waiting | undefined {
    const waiting = this.#waiting.get(id);
    this.#waiting.delete(id);
    return waiting;
  }

  async #serve({ id, method, args, isWithdrawable }: Call): Promise<void> {
    const controller = isWithdrawable ? new AbortController() : undefined;
    if (controller !== undefined) this.#served.set(id, (reason) => controller.abort(reason));
    try {
      const handler = this.#handlers.get(method);
      if (handler === undefined) throw new SkeinError('remote-failed', `nobody serves ${method}`);
      const answer = handler(args, controller?.signal);
      this.#port.post([ANSWER, id, answer instanceof Promise ? await answer : answer]);
    } catch (error) {
      this.#refuse(id, toOperational(error, method));
    } finally {
      this.#served.delete(id);
    }
  }

  #serveByCallback({ id, method, args, isWithdrawable }: Call, handler: CallbackHandler): void {
    let isAnswered = false;
    try {
      const cancel = handler(args, (value) => {
        isAnswered = true;
        this.#served.delete(id);
        this.#port.post([ANSWER, id, value]);
      });
      if (isWithdrawable && !isAnswered) this.#served.set(id, cancel);
    } catch (error) {
      this.#refuse(id, toOperational(error, method));
    }
  }

  #refuse(id: number, { code, message, retryable }: SkeinError): void {
    this.#port.post([FAILURE, id, code, message, retryable]);
  }
}

/** Decodes the error of a failed or cancelled call. */
function errorIn([, , code, text, retryable]: readonly unknown[]): SkeinError {
  return toSkeinError(String(code), String(text), retryable === true);
}
