/**
 * Samples the stack of a thread whose event loop is stalled. Only another thread can: it opens an
 * inspector session (in this process, without a port) and has it evaluate one call, which V8 runs
 * inside the code that blocks the thread, at its next function call or loop iteration. The call
 * records the stack below itself, in 0.1 ms; promises and timers do not run.
 */

import type { Session } from 'node:inspector';
import { fileURLToPath } from 'node:url';
import { type CallSiteObject, getCallSites } from 'node:util';
import { isMainThread } from 'node:worker_threads';
import type { Sample } from './loop-stall.ts';

const HOOK = Symbol.for('skein.sampleLoop');
const EVALUATE = {
  method: 'Runtime.evaluate',
  params: { expression: `globalThis[Symbol.for('${HOOK.description}')]?.()` },
} as const;
const FRAMES_MAX = 40;
/** Most samples kept of one stall; later ones are dropped. */
const SAMPLES_MAX = 400;
/** Frames of the sampling itself: the hook, and the expression above. */
const OWN_FRAMES = 2;
const ROOT = new URL('../../../', import.meta.url).href;

/**
 * Loaded in advance, since a stall could be over before the module has loaded. Node may be built
 * without the inspector.
 */
const inspector = import('node:inspector');
inspector.catch(() => {});

/** The samples that other threads take of this thread. One per thread. */
export class LoopSamples {
  #stacks: CallSiteObject[][] = [];

  constructor() {
    Object.defineProperty(globalThis, HOOK, { value: this.#note, configurable: true });
  }

  /** Returns the samples since the last call, without those that show none of our code. */
  take(): Sample[] {
    if (this.#stacks.length === 0) return [];
    const stacks = this.#stacks;
    this.#stacks = [];
    return stacks
      .map((stack) => stack.slice(OWN_FRAMES).map(nameOf))
      .filter(({ length }) => length > 0);
  }

  close(): void {
    Reflect.deleteProperty(globalThis, HOOK);
  }

  readonly #note = (): void => {
    if (this.#stacks.length < SAMPLES_MAX) this.#stacks.push(getCallSites(FRAMES_MAX));
  };
}

function nameOf({ functionName, scriptName, lineNumber, columnNumber }: CallSiteObject): string {
  const file = scriptName.startsWith(ROOT)
    ? scriptName.slice(ROOT.length)
    : scriptName.replace(fileURLToPath(ROOT), '');
  // Positions in the bundle need the column, since one of its lines holds many source lines.
  const column = file.startsWith('lib/') ? `:${columnNumber}` : '';
  return `${functionName || '(anonymous)'} ${file}:${lineNumber}${column}`;
}

/** Samples another thread of this process, one sample at a time. */
export class LoopSampler {
  readonly #threadId: number;
  #session: Session | undefined;
  /** The inspector's id of the thread, unless it is the main thread. */
  #worker: string | undefined;
  #waiting = false;
  #closed = false;

  /** @param threadId 0 is the main thread. */
  constructor(threadId: number) {
    this.#threadId = threadId;
  }

  /** Requests a sample, unless one is pending. On any failure no sample is taken. */
  async sample(): Promise<void> {
    if (this.#waiting || this.#closed) return;
    this.#waiting = true;
    try {
      const session = this.#session ?? (await this.#open());
      if (this.#threadId === 0) {
        session.post(EVALUATE.method, EVALUATE.params, () => {
          this.#waiting = false;
        });
      } else if (this.#worker === undefined) {
        this.#waiting = false;
      } else {
        const message = JSON.stringify({ id: 1, ...EVALUATE });
        session.post('NodeWorker.sendMessageToWorker', { sessionId: this.#worker, message });
      }
    } catch {
      // Node has no inspector, or the thread has just ended.
      this.close();
    }
  }

  /** Call this when the stall is over, since an open session delays the end of the process. */
  close(): void {
    this.#closed = true;
    this.#session?.disconnect();
    this.#session = undefined;
  }

  async #open(): Promise<Session> {
    const { Session } = await inspector;
    const session = new Session();
    if (isMainThread) session.connect();
    else session.connectToMainThread();
    this.#session = session;
    if (this.#closed) this.close();
    if (this.#threadId === 0) return session;
    session.on('NodeWorker.attachedToWorker', ({ params }) => {
      const { workerInfo, sessionId } = params;
      if (workerInfo.title.startsWith(`[worker ${this.#threadId}]`)) this.#worker = sessionId;
    });
    session.on('NodeWorker.receivedMessageFromWorker', () => {
      this.#waiting = false;
    });
    await new Promise<void>((resolve) => {
      session.post('NodeWorker.enable', { waitForDebuggerOnStart: false }, () => resolve());
    });
    return session;
  }
}
