/**
 * The actor system of one node: the root of the tree, the registry of paths, and messages to other
 * nodes.
 */

import type { Clock } from '../lib/clock.ts';
import { SkeinError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { Registry } from '../lib/metrics.ts';
import type { Random } from '../lib/random.ts';
import { type AnyCell, Cell, type CellHost, checkName } from './cell.ts';
import { DeadLetters, registerActorMetrics } from './inspection.ts';
import { type LocalSystem, Remote, type RemotePort } from './remote.ts';
import type {
  ActorInfo,
  ActorOptions,
  ActorRef,
  ActorSystem,
  AnyRef,
  AskFailure,
  AskOptions,
  AskResult,
  Behaviour,
  DeadLetter,
  ReplyRef,
  TellOutcome,
} from './types.ts';

export type ActorSystemComponents = {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** The mesh. Without it, actors of other nodes are unreachable. */
  readonly remote?: RemotePort;
  /** Registry of the actors' metrics. Default: none. */
  readonly metrics?: Registry;
};

export type ActorSystemOptions = {
  /** This node's id. Default: that of the remote port. */
  readonly node?: string;
};

const SCHEME = 'skein://';

/** Starts an actor system. Throws if neither a remote port nor a node id is given. */
export function createActorSystem(
  components: ActorSystemComponents,
  options: ActorSystemOptions = {},
): ActorSystem {
  return new System(components, options);
}

class System implements ActorSystem, CellHost, LocalSystem {
  readonly node: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly #top = new Map<string, AnyCell>();
  readonly #cells = new Map<string, AnyCell>();
  readonly #deadLetters = new DeadLetters();
  #remote: Remote | undefined;
  #stopping = false;

  constructor(components: ActorSystemComponents, options: ActorSystemOptions) {
    const node = options.node ?? components.remote?.self;
    if (node === undefined) throw new Error('an actor system needs the id of its node');
    this.node = node;
    this.clock = components.clock;
    this.random = components.random;
    this.log = components.logger;
    const { remote, metrics } = components;
    if (metrics !== undefined) {
      const total = () => this.#deadLetters.total;
      registerActorMetrics(metrics, () => ({ tree: this.tree(), deadLetters: total() }));
    }
    if (remote !== undefined) this.#remote = new Remote(remote, this);
  }

  spawn<M, S>(behaviour: Behaviour<M, S>, options: ActorOptions): ActorRef<M> {
    if (this.#stopping) throw new SkeinError('actor-stopped', 'the actor system is stopping');
    checkName(options.name);
    if (this.#top.has(options.name)) {
      throw new Error(`there is an actor ${options.name} that has not stopped yet`);
    }
    const place = { path: `${SCHEME}${this.node}/${options.name}`, options };
    const cell = new Cell(this, undefined, place, behaviour);
    this.#top.set(options.name, cell);
    return this.reference(cell);
  }

  resolve<M>(path: string): ActorRef<M> {
    nodeOf(path);
    return this.reference({ path });
  }

  async stop(ref: AnyRef): Promise<void> {
    await this.#cells.get(ref.path)?.stop();
  }

  tree(): ActorInfo {
    const children = [...this.#top.values()].map((cell) => cell.info());
    const sum = (pick: (info: ActorInfo) => number) =>
      children.reduce((total, child) => total + pick(child), 0);
    return {
      path: `${SCHEME}${this.node}`,
      depth: sum((child) => child.depth),
      capacity: sum((child) => child.capacity),
      processed: sum((child) => child.processed),
      rate: sum((child) => child.rate),
      restarts: sum((child) => child.restarts),
      lastFailure: undefined,
      children,
    };
  }

  deadLetters(): readonly DeadLetter[] {
    return this.#deadLetters.list();
  }

  async shutdown(): Promise<void> {
    this.#stopping = true;
    // In reverse order of their start: later actors may depend on earlier ones.
    for (const cell of [...this.#top.values()].reverse()) await cell.stop();
    this.#remote?.stop();
    this.#remote = undefined;
  }

  deliver(path: string, message: unknown): TellOutcome {
    const cell = this.#cells.get(path);
    if (cell !== undefined) return cell.tell(message);
    const node = nodeOf(path);
    const remote = node === this.node ? undefined : this.#remote;
    if (remote?.tell(node, path, message)) return 'queued';
    this.deadLetter(path, message);
    return remote === undefined ? 'dead' : 'rejected';
  }

  // CellHost: called by cells.

  /** A reference holds only the path, so it stays valid when the actor is spawned again. */
  reference<M>({ path }: { readonly path: string }): ActorRef<M> {
    return {
      path,
      tell: (message) => this.deliver(path, message),
      ask: (make, options) => this.#ask(path, make, options),
    };
  }

  register(cell: AnyCell): void {
    this.#cells.set(cell.path, cell);
  }

  unregister(cell: AnyCell): void {
    if (this.#cells.get(cell.path) === cell) this.#cells.delete(cell.path);
    if (this.#top.get(cell.name) === cell) this.#top.delete(cell.name);
  }

  deadLetter(path: string, message: unknown): void {
    this.#deadLetters.add(path, message, this.clock.nowMs());
  }

  watch(path: string, onDeath: () => void): () => void {
    const cell = this.#cells.get(path);
    if (cell !== undefined) return cell.watchDeath(onDeath);
    let wanted = true;
    queueMicrotask(() => {
      if (wanted) onDeath();
    });
    return () => {
      wanted = false;
    };
  }

  /** The first outcome counts: an answer after the deadline is dropped. */
  async #ask<R>(
    path: string,
    make: (replyTo: ReplyRef<R>) => unknown,
    { deadlineMs, signal }: AskOptions,
  ): Promise<AskResult<R>> {
    if (signal?.aborted) return { kind: 'failed', reason: 'aborted' };
    if (nodeOf(path) !== this.node) return { kind: 'failed', reason: 'unreachable' };
    const { promise, resolve } = Promise.withResolvers<AskResult<R>>();
    const fail = (reason: AskFailure) => resolve({ kind: 'failed', reason });
    const onAbort = () => fail('aborted');
    signal?.addEventListener('abort', onAbort, { once: true });
    const timer = this.clock.after(deadlineMs, () => fail('timeout'));
    const unwatch = this.watch(path, () => fail('dead'));
    try {
      const outcome = this.deliver(
        path,
        make({ tell: (value) => resolve({ kind: 'answered', value }) }),
      );
      if (outcome === 'rejected' || outcome === 'dead') fail(outcome);
    } catch (error) {
      this.log.error({ path, error }, 'an ask could not be created');
      fail('rejected');
    }
    return promise.finally(() => {
      timer.cancel();
      unwatch();
      signal?.removeEventListener('abort', onAbort);
    });
  }
}

/** Returns the node in `skein://<node>/<name>/...`. Throws if it is no actor path. */
function nodeOf(path: string): string {
  const end = path.indexOf('/', SCHEME.length);
  if (!path.startsWith(SCHEME) || end <= SCHEME.length) {
    throw new Error(`not an actor path: ${path}`);
  }
  return path.slice(SCHEME.length, end);
}
