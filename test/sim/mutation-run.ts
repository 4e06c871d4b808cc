/** Runs seeds against a mutant until the fault is detected. */

import { runCluster } from './agents/agent-run.ts';
import type { Mutant } from './mutants.ts';
import { type Outcome, type RunOptions, runSeed } from './simulation.ts';
import { switchOff } from './switches.ts';
import { loadProduct } from './world/product.ts';
import type { SwarmOptions } from './world/swarm.ts';

export type Verdict = {
  readonly name: string;
  /** Undefined: not detected. */
  readonly caught:
    | { readonly seed: number; readonly checker: string; readonly law: string }
    | undefined;
  readonly seeds: number;
  readonly ms: number;
  /** Why the mutant could not be run. */
  readonly misfit?: string;
};

/** Longest faulty phase, in simulated seconds. */
const SECONDS = 8;
const CLUSTER_SECONDS = 20;
const withoutWitnesses = switchOff(['witnesses']);

type Run = (seed: number, options: RunOptions) => Promise<Outcome>;

/**
 * Tries the seeds one after another. Throws Error if an edit does not match the source any more.
 */
export async function tryMutant(
  mutant: Mutant,
  range: { readonly from: number; readonly seeds: number },
): Promise<Verdict> {
  const { name, edits, skip = [], adjust = (drawn) => drawn, adjustCluster } = mutant;
  const product = await loadProduct(edits);
  const run: Run = mutant.world === 'cluster' ? runCluster : runSeed;
  const startMs = performance.now();
  for (let at = 0; at < range.seeds; at++) {
    const seed = range.from + at;
    const seconds = mutant.world === 'cluster' ? CLUSTER_SECONDS : SECONDS;
    const how = {
      product,
      skip,
      seconds,
      adjust: (drawn: SwarmOptions) => adjust(withoutWitnesses(drawn)),
      ...(adjustCluster && { adjustCluster }),
    };
    const { failure } = await run(seed, how);
    if (failure === undefined) continue;
    const { checker, law } = failure;
    const ms = performance.now() - startMs;
    return { name, caught: { seed, checker, law }, seeds: at + 1, ms };
  }
  return { name, caught: undefined, seeds: range.seeds, ms: performance.now() - startMs };
}
