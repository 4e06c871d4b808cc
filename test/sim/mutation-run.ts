/** Runs seeds against a mutant until the fault is detected. */

import { runCluster } from './agents/agent-run.ts';
import type { Mutant } from './mutants.ts';
import { runRollback } from './rollback/rollback-run.ts';
import { type Outcome, type RunOptions, runSeed } from './simulation.ts';
import { switchOff } from './switches.ts';
import { runVolume, SECONDS } from './volumes/volume-run.ts';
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

/** How each kind of simulation runs, and its longest faulty phase in simulated seconds. */
const WORLDS: Record<NonNullable<Mutant['world']> | 'group', { run: Run; seconds: number }> = {
  group: { run: runSeed, seconds: 8 },
  cluster: { run: runCluster, seconds: 20 },
  rollback: { run: runRollback, seconds: 0 },
  volume: { run: runVolume, seconds: SECONDS },
};
const plain = switchOff(['witnesses', 'lasting-faults']);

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
  const { run, seconds } = WORLDS[mutant.world ?? 'group'];
  const startMs = performance.now();
  for (let at = 0; at < range.seeds; at++) {
    const seed = range.from + at;
    const how = {
      product,
      skip,
      seconds,
      adjust: (drawn: SwarmOptions) => adjust(plain(drawn)),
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
