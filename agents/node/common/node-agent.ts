/**
 * The common shell of node agents: a supervised actor on every node. A failure ends all that the
 * agent has started, and starts it again alone. agents/node/README.md has the rules.
 */

import type { ActorContext, ActorSystem, AnyRef } from '../../../src/actors/types.ts';
import { createEventRecorder, type EventRecorder } from '../../../src/client/events.ts';
import {
  type Reconciler,
  type ReconcilerOptions,
  runReconciler,
} from '../../../src/client/reconciler.ts';
import type { Client } from '../../../src/client/types.ts';
import { abortableWait, abortError } from '../../../src/lib/async.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { Random } from '../../../src/lib/random.ts';
import { identityOf } from '../../common/identity.ts';

/** Dependencies of every node agent. */
export type NodeAgentDeps = {
  readonly actors: Pick<ActorSystem, 'spawn' | 'stop'>;
  /**
   * An unrestricted client. Each agent gets a client derived from it that acts as the agent's
   * account.
   */
  readonly client: Client;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly nodeName: string;
};

export type NodeAgentOptions = {
  /** Name of the actor and its logs. */
  readonly name: string;
  /** The field manager of its writes. Default: `skein-<name>`. */
  readonly manager?: string;
  /** source.component of its events. Default: `skein-<name>`. */
  readonly component?: string;
  /** The identity that determines its permissions (see identityOf). Default: the node's. */
  readonly account?: string;
};

/** What one start of an agent works with. */
export interface NodeAgentContext extends Omit<NodeAgentDeps, 'actors'> {
  /** Fires when the agent stops or has failed. */
  readonly signal: AbortSignal;
  readonly events: EventRecorder;
  /** Runs a reconciler until the signal fires. It is how agents repeat and retry their work. */
  reconcile(
    options: Omit<ReconcilerOptions, 'client' | 'clock' | 'logger' | 'random' | 'signal'>,
  ): Reconciler;
  /**
   * Adds work that must end when the signal fires. If the work rejects before that, the agent
   * restarts.
   */
  background(work: Promise<unknown>): void;
  /** Runs `cleanup` after the signal has fired and all work has ended, the last added first. */
  defer(cleanup: () => unknown): void;
}

/** A node agent as it is registered. */
export interface NodeAgent {
  readonly name: string;
  /** Resolves when the agent runs; rejects if its first start fails. Call `stop` in either case. */
  start(): Promise<void>;
  /** Leaves containers, daemons, routes and rules as they are. */
  stop(): Promise<void>;
}

/** A node agent that others call. Each start returns a new `Api`. */
export interface CallableAgent<Api> extends NodeAgent {
  /** Undefined before the start, between a failure and the next start, and after the stop. */
  readonly current: Api | undefined;
  /** The failure, until the agent runs again. */
  readonly failure: string | undefined;
  /** Resolves with `current` once there is one; rejects with aborted. */
  whenRunning(signal: AbortSignal): Promise<Api>;
  /**
   * Resolves with the agent's answer. If the agent fails instead of answering, the next start gets
   * the question again. Rejects with aborted when `signal` fires or the agent is stopped.
   */
  ask<T>(question: (api: Api) => Promise<T>, signal?: AbortSignal): Promise<T>;
}

/** Starts an agent's work, and returns what others may call. It must not wait for the cluster. */
export type StartAgent<Api> = (context: NodeAgentContext) => Api | Promise<Api>;

/** Declares a node agent. `start` runs at the node's start and after each failure. */
export function nodeAgent<Api = void>(
  deps: NodeAgentDeps,
  options: NodeAgentOptions,
  start: StartAgent<Api>,
): CallableAgent<Api> {
  return new SupervisedAgent(deps, options, start);
}

type Ended = { readonly kind: 'ended' };

class SupervisedAgent<Api> implements CallableAgent<Api> {
  readonly name: string;
  current: Api | undefined;
  failure: string | undefined;
  readonly #deps: NodeAgentDeps;
  readonly #options: NodeAgentOptions;
  readonly #start: StartAgent<Api>;
  readonly #firstStart = Promise.withResolvers<void>();
  readonly #stop = new AbortController();
  #running = Promise.withResolvers<Api>();
  #actor: AnyRef | undefined;
  /**
   * Resolves when the previous incarnation has ended. The next start awaits it, because the
   * supervisor waits only five seconds for that.
   */
  #ending: Promise<void> | undefined;

  constructor(deps: NodeAgentDeps, options: NodeAgentOptions, start: StartAgent<Api>) {
    this.name = options.name;
    this.#deps = deps;
    this.#options = options;
    this.#start = start;
  }

  start(): Promise<void> {
    this.#actor = this.#deps.actors.spawn<Ended, Incarnation>(
      {
        init: (actor) => this.#begin(actor),
        receive: (incarnation) => incarnation,
        dispose: (incarnation) => {
          this.#ending = incarnation.end();
          return this.#ending;
        },
      },
      { name: this.name },
    );
    return this.#firstStart.promise;
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    if (this.#actor !== undefined) await this.#deps.actors.stop(this.#actor);
  }

  whenRunning(signal: AbortSignal): Promise<Api> {
    return abortableWait(this.#running.promise, signal);
  }

  async ask<T>(question: (api: Api) => Promise<T>, signal?: AbortSignal): Promise<T> {
    const waiting = signal ? AbortSignal.any([signal, this.#stop.signal]) : this.#stop.signal;
    for (;;) {
      if (waiting.aborted) throw abortError(waiting);
      const api = this.current ?? (await this.whenRunning(waiting));
      try {
        return await abortableWait(question(api), waiting);
      } catch (error) {
        if (waiting.aborted || this.current === api) throw error;
      }
    }
  }

  #begin(actor: ActorContext<Ended>): Incarnation {
    const incarnation = new Incarnation(actor, this.#deps, this.#options, (error) => {
      this.#firstStart.reject(error);
      if (actor.signal.aborted) return;
      this.failure = `the ${this.name} agent has failed and is restarted: ${messageOf(error)}`;
    });
    const started = async (): Promise<void> => {
      if (this.#ending !== undefined) await this.#ending;
      actor.signal.throwIfAborted();
      const api = await this.#start(incarnation.context);
      this.#firstStart.resolve();
      if (actor.signal.aborted) return;
      this.current = api;
      this.failure = undefined;
      this.#running.resolve(api);
      actor.signal.addEventListener('abort', () => {
        this.current = undefined;
        this.#running = Promise.withResolvers();
      });
    };
    incarnation.context.background(started());
    return incarnation;
  }
}

/** One start of an agent, with the work and the cleanups that it has added. */
class Incarnation {
  readonly context: NodeAgentContext;
  readonly #work = new Set<Promise<unknown>>();
  readonly #cleanups: (() => unknown)[] = [];

  constructor(
    actor: ActorContext<Ended>,
    deps: NodeAgentDeps,
    { name, manager = `skein-${name}`, component = `skein-${name}`, account }: NodeAgentOptions,
    onFailure: (error: unknown) => void,
  ) {
    const { clock, random, nodeName } = deps;
    const { signal } = actor;
    const { user, groups } = identityOf(account ?? `system:node:${nodeName}`);
    const client = deps.client.as(user, groups).named(manager);
    const log = deps.log.child({ agent: name });
    const events = createEventRecorder({ client, clock, logger: log, component, host: nodeName });
    this.#cleanups.push(() => events.stop());
    const background = (work: Promise<unknown>): void => {
      const watched = work.finally(() => this.#work.delete(watched));
      this.#work.add(watched);
      watched.catch(onFailure);
      actor.pipe(
        () => watched,
        (): Ended => ({ kind: 'ended' }),
      );
    };
    this.context = {
      client,
      clock,
      random,
      log,
      nodeName,
      signal,
      events,
      background,
      defer: (cleanup) => void this.#cleanups.push(cleanup),
      reconcile(options) {
        const reconciler = runReconciler({
          ...options,
          client,
          clock,
          random,
          logger: log,
          signal,
          timeBudget: 'nodeAgents',
        });
        background(reconciler.stopped);
        return reconciler;
      },
    };
  }

  /** Waits for the work, so that two incarnations never act at once, and cleans up. */
  async end(): Promise<void> {
    while (this.#work.size > 0) await Promise.allSettled(this.#work);
    for (const cleanup of this.#cleanups.toReversed()) {
      try {
        await cleanup();
      } catch (error) {
        this.context.log.warn({ error: messageOf(error) }, 'a cleanup of the agent has failed');
      }
    }
  }
}
