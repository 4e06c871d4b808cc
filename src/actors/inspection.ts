/** The figures behind `skein actors` and the metrics: message rates and dead letters. */

import { inspect } from 'node:util';
import { gauge, type Metric } from '../lib/instruments.ts';
import type { Registry } from '../lib/metrics.ts';
import type { ActorInfo, DeadLetter } from './types.ts';

export type ActorFacts = { readonly tree: ActorInfo; readonly deadLetters: number };

const LETTERS_MAX = 100;
const MESSAGE_TEXT_MAX = 300;

const BUCKETS = 10;

const GAUGES: readonly (readonly [Metric, (facts: ActorFacts) => number])[] = [
  [
    gauge(
      'skein_actors',
      'Actors that run on this node: controllers, node agents and handlers of messages.',
    ),
    ({ tree }) => sumBelow(tree, () => 1),
  ],
  [
    gauge('skein_actor_mailbox_depth', 'Messages that wait in all mailboxes.'),
    ({ tree }) => sumBelow(tree, (info) => info.depth),
  ],
  [
    gauge('skein_actor_restarts', 'Restarts of the running actors.'),
    ({ tree }) => sumBelow(tree, (info) => info.restarts),
  ],
  [
    gauge(
      'skein_actor_dead_letters',
      'Messages that could not be delivered to an actor since the start.',
    ),
    ({ deadLetters }) => deadLetters,
  ],
];

/** Registers the metrics of one actor system; `facts` is called at every scrape. */
export function registerActorMetrics({ own }: Registry, facts: () => ActorFacts): void {
  for (const [metric, read] of GAUGES) own.collect(metric, () => read(facts()));
}

function sumBelow(info: ActorInfo, pick: (info: ActorInfo) => number): number {
  return info.children.reduce((total, child) => total + pick(child) + sumBelow(child, pick), 0);
}

/** The last undeliverable messages, for inspection. */
export class DeadLetters {
  #letters: DeadLetter[] = [];
  #total = 0;

  add(path: string, message: unknown, atMs: number): void {
    this.#total++;
    this.#letters.push({ path, message: describe(message), atMs });
    if (this.#letters.length > LETTERS_MAX) this.#letters.shift();
  }

  /** Number of undeliverable messages since the start. */
  get total(): number {
    return this.#total;
  }

  list(): readonly DeadLetter[] {
    return [...this.#letters];
  }
}

/** Formats a message as one short line; never throws. */
function describe(message: unknown): string {
  try {
    const text = inspect(message, { depth: 2, breakLength: Number.POSITIVE_INFINITY });
    return text.length > MESSAGE_TEXT_MAX ? `${text.slice(0, MESSAGE_TEXT_MAX)}...` : text;
  } catch {
    return '(a message that cannot be shown)';
  }
}

/** Counts events per second over the last ten seconds, in ten buckets. */
export class RateMeter {
  readonly #counts = new Array<number>(BUCKETS).fill(0);
  #second = 0;

  count(nowMs: number): void {
    this.#moveTo(nowMs);
    const index = this.#second % BUCKETS;
    this.#counts[index] = (this.#counts[index] ?? 0) + 1;
  }

  /** Events per second. */
  rate(nowMs: number): number {
    this.#moveTo(nowMs);
    return this.#counts.reduce((sum, count) => sum + count, 0) / BUCKETS;
  }

  #moveTo(nowMs: number): void {
    const second = Math.floor(nowMs / 1000);
    if (second === this.#second) return;
    const passed = Math.min(second - this.#second, BUCKETS);
    for (let step = 1; step <= passed; step++) this.#counts[(second - passed + step) % BUCKETS] = 0;
    this.#second = second;
  }
}
