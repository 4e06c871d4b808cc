/**
 * Cluster singletons: actors that run on the leader, as long as it leads. On `gained` the host
 * claims the fence (a write through consensus, after which the store refuses every older term), and
 * only then starts the actors; on `lost` it fires the scope's signal, at once, and stops them.
 * Events may arrive in any order and at any moment; the newest counts, and the host never has two
 * scopes at the same time.
 *
 *   idle --gained--> claiming --claimed--> leading --lost--> stopping --> idle
 *             ^          | lost               \--gained (newer)--> stopping --> claiming
 *             |          v
 *            (abandoned: the claim is aborted, nothing starts)
 */

import { sleep } from '../lib/async.ts';
import { backoffMs } from '../lib/backoff.ts';
import type { Clock } from '../lib/clock.ts';
import { hasCode, messageOf } from '../lib/errors.ts';
import { TimeBudget } from '../lib/event-loop/time-budget.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import type { ActorRef, ActorSystem, Behaviour, LeadershipScope } from './types.ts';

/** A leadership event of consensus. */
export type LeadershipChange = { readonly kind: 'gained' | 'lost'; readonly term: number };

export type SingletonHostOptions = {
  readonly system: ActorSystem;
  /**
   * Calls the listener with every change, and at once if this node leads. Returns an unsubscribe
   * function.
   */
  readonly onLeadership: (listener: (change: LeadershipChange) => void) => () => void;
  /**
   * Claims the fence for `term`; resolves once older terms are refused and all of their writes are
   * applied here. Rejects with code fenced if a newer term holds it.
   */
  readonly claimFence: (fence: string, term: number, signal: AbortSignal) => Promise<void>;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Name of the fence for all writes of this host's singletons. Default cluster-agents. */
  readonly fence?: string;
};

export interface SingletonHost {
  /** Adds a singleton; its path is `/singletons/<name>` on the leader's node. */
  register<M, S>(name: string, make: (scope: LeadershipScope) => Behaviour<M, S>): void;
  /** Returns the current scope. */
  scope(): LeadershipScope | undefined;
  /** Ends the scope and stops following leadership. */
  stop(): Promise<void>;
}

/** Returns the path of a singleton on `node`. */
export function singletonPath(node: string, name: string): string {
  return `skein://${node}/${SUPERVISOR}/${name}`;
}

type Registration = {
  readonly name: string;
  readonly make: (scope: LeadershipScope) => Behaviour<unknown, unknown>;
};

type Live = {
  readonly scope: LeadershipScope;
  readonly controller: AbortController;
  readonly supervisor: ActorRef<Registration>;
};

const SUPERVISOR = 'singletons';
const CLAIM_BACKOFF = { initialMs: 50, maxMs: 2000 };

/** Creates a host that follows leadership. */
export function createSingletonHost(options: SingletonHostOptions): SingletonHost {
  return new Host(options);
}

class Host implements SingletonHost {
  readonly #options: SingletonHostOptions;
  readonly #fence: string;
  readonly #log: Logger;
  readonly #registrations: Registration[] = [];
  readonly #unsubscribe: () => void;
  /** The current leadership by the latest event; the controller aborts when it ends. */
  #held: { readonly term: number; readonly controller: AbortController } | undefined;
  #live: Live | undefined;
  #busy = false;
  #idle: Promise<void> = Promise.resolve();

  constructor(options: SingletonHostOptions) {
    this.#options = options;
    this.#fence = options.fence ?? 'cluster-agents';
    this.#log = options.logger.child({ part: 'singletons' });
    this.#unsubscribe = options.onLeadership((change) => this.#onChange(change));
  }

  register<M, S>(name: string, make: (scope: LeadershipScope) => Behaviour<M, S>): void {
    if (this.#registrations.some((other) => other.name === name)) {
      throw new Error(`the singleton ${name} is registered already`);
    }
    // The host only passes the behaviour to spawn, which keeps message and state types together.
    const registration = { name, make } as Registration;
    this.#registrations.push(registration);
    this.#live?.supervisor.tell(registration);
  }

  scope(): LeadershipScope | undefined {
    const live = this.#live;
    return live === undefined || live.controller.signal.aborted ? undefined : live.scope;
  }

  async stop(): Promise<void> {
    this.#unsubscribe();
    this.#held?.controller.abort();
    this.#held = undefined;
    await this.#work();
  }

  #onChange(change: LeadershipChange): void {
    const held = this.#held;
    if (change.kind === 'gained') {
      if (held !== undefined && held.term >= change.term) return;
      held?.controller.abort();
      this.#held = { term: change.term, controller: new AbortController() };
    } else {
      // A `lost` event of an older term does not end a newer leadership.
      if (held === undefined || change.term < held.term) return;
      held.controller.abort();
      this.#held = undefined;
    }
    void this.#work();
  }

  /** Starts #follow unless it is running; resolves when it has finished. */
  #work(): Promise<void> {
    if (!this.#busy) {
      this.#busy = true;
      this.#idle = this.#follow();
    }
    return this.#idle;
  }

  /** Starts and stops scopes until the running one matches the current leadership. */
  async #follow(): Promise<void> {
    try {
      for (;;) {
        const held = this.#held;
        const live = this.#live;
        if (live !== undefined && live.controller !== held?.controller) {
          await this.#leave(live);
        } else if (held !== undefined && live === undefined) {
          if (await this.#claim(held.term, held.controller.signal)) this.#enter(held);
          else if (this.#held === held) return;
        } else return;
      }
    } finally {
      // In the same turn as the last check: a later event starts #follow again.
      this.#busy = false;
    }
  }

  async #leave(live: Live): Promise<void> {
    await this.#options.system.stop(live.supervisor);
    this.#live = undefined;
    this.#log.info({ term: live.scope.term }, 'the controllers of this node have stopped');
  }

  /** True when the fence is claimed and this node still leads. */
  async #claim(term: number, signal: AbortSignal): Promise<boolean> {
    const { claimFence, clock, random } = this.#options;
    for (let attempt = 0; !signal.aborted; attempt++) {
      try {
        await claimFence(this.#fence, term, signal);
        return !signal.aborted;
      } catch (error) {
        if (signal.aborted) return false;
        if (hasCode(error, 'fenced')) {
          this.#log.warn({ term }, 'a newer leadership holds the fence');
          return false;
        }
        this.#log.warn({ term, attempt, reason: messageOf(error) }, 'cannot claim the fence yet');
        await sleep(backoffMs(attempt, CLAIM_BACKOFF, random), clock, signal).catch(() => {});
      }
    }
    return false;
  }

  #enter(held: { readonly term: number; readonly controller: AbortController }): void {
    if (this.#held !== held) return;
    const { controller, term } = held;
    const scope: LeadershipScope = { term, signal: controller.signal };
    const registrations = this.#registrations;
    const supervisor = this.#options.system.spawn<Registration, null>(
      {
        // Start the singletons within a time budget. Starting all of them in one turn of the event
        // loop would delay the heartbeats and requests of a new leader.
        init: async (context) => {
          const timeBudget = new TimeBudget(this.#options.clock);
          for (const registration of registrations) {
            spawnSingleton(context, registration, scope);
            // The new actor's `init` runs in its own microtask. Let it run before checking the
            // budget.
            await undefined;
            if (timeBudget.isSpent) await timeBudget.yieldNow();
          }
          return null;
        },
        receive: (_state, registration, context) => {
          if (context.child(registration.name) === undefined) {
            spawnSingleton(context, registration, scope);
          }
          return null;
        },
      },
      { name: SUPERVISOR },
    );
    this.#live = { scope, controller, supervisor };
    this.#log.info({ term, controllers: registrations.length }, 'the controllers run on this node');
  }
}

/**
 * Starts one singleton. It is supervised by itself: its failures restart it without limit, and do
 * not affect its siblings.
 */
function spawnSingleton(
  context: { readonly log: Logger; spawn: ActorSystem['spawn'] },
  { name, make }: Registration,
  scope: LeadershipScope,
): void {
  if (scope.signal.aborted) return;
  try {
    context.spawn(make(scope), {
      name,
      supervision: { restartsMax: Number.POSITIVE_INFINITY },
    });
  } catch (error) {
    context.log.error({ name, error }, 'a singleton cannot be made');
  }
}
