/**
 * Observers of a chaos run: recreated containers, gaps between acknowledged writes, leaders per
 * term.
 */

import { createReadStream } from 'node:fs';
import { createInterface } from 'node:readline';
import { LABEL } from '../../../agents/node/pods/common/labels.ts';
import type { LabCluster } from '../cluster.ts';
import type { AffectedHosts } from './affected-hosts.ts';

type Seen = { readonly id: string; readonly losses: number };

const DEADLINE_MS = 5_000;

type Gap = { readonly fromMs: number; readonly toMs: number };

/** Shorter gaps are normal at the clients' rate. */
const GAP_MS_MIN = 100;

/**
 * Detects containers that were recreated without need: a pod's container on a host may be replaced
 * only after it ended, and in a chaos run it ends only with its host or its pod.
 */
export class Containers {
  /** Containers recreated without need. Must stay empty. */
  readonly needless: string[] = [];
  readonly #cluster: LabCluster;
  readonly #affected: AffectedHosts;
  readonly #seen = new Map<string, Seen>();
  #looks = 0;

  constructor(cluster: LabCluster, affected: AffectedHosts) {
    this.#cluster = cluster;
    this.#affected = affected;
  }

  /** Number of different containers seen. */
  get known(): number {
    return this.#seen.size;
  }

  get looks(): number {
    return this.#looks;
  }

  /** Compares the containers of a host with those of the last call; skips a host that is down. */
  async look(host: string): Promise<void> {
    const losses = this.#affected.lossesOf(host);
    const listed = await this.#cluster.runningContainers(host, DEADLINE_MS).catch(() => undefined);
    // The host may have been killed while it answered.
    if (listed === undefined || losses !== this.#affected.lossesOf(host)) return;
    this.#looks++;
    for (const { id, labels } of listed) {
      const uid = labels[LABEL.podUid];
      const name = `${labels[LABEL.type]}/${labels[LABEL.container]}`;
      const key = `${host} ${uid} ${name}`;
      const before = this.#seen.get(key);
      if (before !== undefined && before.id !== id && before.losses === losses) {
        this.needless.push(`${name} of pod ${uid} on ${host} was made anew`);
      }
      this.#seen.set(key, { id, losses });
    }
  }
}

/**
 * Times without an acknowledged write: over the whole run, and during a fault. Pure except for its
 * input.
 */
export class Availability {
  readonly #gaps: Gap[] = [];
  #lastMs: number;

  constructor(startMs: number) {
    this.#lastMs = startMs;
  }

  /** Records an acknowledged write. */
  acknowledged(atMs: number): void {
    if (atMs - this.#lastMs >= GAP_MS_MIN) this.#gaps.push({ fromMs: this.#lastMs, toMs: atMs });
    this.#lastMs = Math.max(this.#lastMs, atMs);
  }

  /**
   * Returns the longest time without an acknowledged write, in ms, of those that overlap with
   * [fromMs, toMs].
   */
  longest(fromMs: number, toMs: number): number {
    const open = { fromMs: this.#lastMs, toMs };
    const inside = [...this.#gaps, open].filter((gap) => gap.toMs > fromMs && gap.fromMs < toMs);
    return Math.max(0, ...inside.map((gap) => gap.toMs - gap.fromMs));
  }
}

/** Checks that each term has one leader, from the status and the log of each node. */
export class Leaders {
  readonly #byTerm = new Map<number, Set<string>>();

  /** Records that `node` leads, or led, in `term`. */
  claim(term: number, node: string): void {
    const known = this.#byTerm.get(term);
    if (known) known.add(node);
    else this.#byTerm.set(term, new Set([node]));
  }

  get terms(): number {
    return this.#byTerm.size;
  }

  /** Terms with more than one leader. Must be empty. */
  get duplicates(): readonly string[] {
    return [...this.#byTerm]
      .filter(([, nodes]) => nodes.size > 1)
      .map(([term, nodes]) => `term ${term} was led by ${[...nodes].sort().join(' and ')}`);
  }

  /** Records every leadership in a node's log. */
  async readLog(path: string): Promise<void> {
    for await (const line of createInterface({ input: createReadStream(path) })) {
      if (!line.includes('"leadership gained"')) continue;
      const { term, node } = JSON.parse(line) as { term: number; node: string };
      this.claim(term, node);
    }
  }
}
