/** `scripts/bench --against <release>`: the headline figures of this checkout beside a release's. */

import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { LabCluster, labDown } from '../../../src/lab/index.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { installRelease, type ReleaseName } from '../../../test/e2e/support/releases.ts';
import { buildProgram } from '../common/built-program.ts';
import { describeMachine } from '../common/hardware.ts';
import { startBenchLab } from '../common/lab.ts';
import type { Report } from '../common/part.ts';
import { startEmptyHost } from '../node/start.ts';
import { compareRounds, isTooNoisy, type Round } from './figures.ts';
import { type Side, type Sides, STAGES, type Stage } from './stages.ts';

const SOURCE_PROGRAM = join(import.meta.dirname, '../../skein');
const LABS = { checkout: 'against-new', release: 'against-old', emptyHost: 'against-up' };
/**
 * The stages share the part of `runMs` that is left after the build and the start of the labs. So a
 * slow machine runs fewer rounds instead of taking longer. `restMs` is how long a node needs to
 * release the memory that it used at startup.
 */
const PACES = {
  full: { runMs: 550_000, restMs: 75_000, warmsUp: true },
  quick: { runMs: 0, restMs: 0, warmsUp: false },
} as const;
const ROUNDS_MIN = 2;

/** Throws if the release cannot be installed, or if a cluster does not start. */
export async function benchAgainst(name: ReleaseName, quick: boolean): Promise<Report> {
  const pace = PACES[quick ? 'quick' : 'full'];
  const { program, isBuilt } = await installRelease(name);
  const endMs = performance.now() + pace.runMs;
  await using cleanup = new AsyncDisposableStack();
  const sides = await startSides(cleanup, {
    checkout: isBuilt ? await buildProgram() : SOURCE_PROGRAM,
    release: program,
  });
  const rested = pause(pace.restMs);
  const rounds: Round[] = [];
  const msOfWeight = (endMs - performance.now()) / STAGES.reduce((sum, one) => sum + one.weight, 0);
  for (const stage of STAGES) {
    if (stage.needsRest) await rested;
    const forMs = stage.weight * msOfWeight;
    rounds.push(...(await runStage(pace.warmsUp ? stage : { ...stage, warmUps: 0 }, sides, forMs)));
  }
  const { text, failures } = compareRounds(rounds, name);
  const form = isBuilt ? 'as their bundles' : 'from their sources';
  return { text: `Machine: ${describeMachine()}. Both programs run ${form}.\n\n${text}`, failures };
}

async function startSides(
  cleanup: AsyncDisposableStack,
  programs: Record<keyof Sides, string>,
): Promise<Sides> {
  // Register the cleanup first, so that it also removes a lab that started only partly.
  for (const name of Object.values(LABS)) cleanup.defer(() => labDown(name, () => {}));
  const emptyHost = await startEmptyHost(LABS.emptyHost, programs.release);
  const startSide = async (side: keyof Sides): Promise<Side> => {
    const program = programs[side];
    const lab = await startBenchLab(LABS[side], 3, { program });
    const client = await ApiClient.fromKubeconfig(lab.kubeconfig);
    cleanup.defer(() => client.close());
    return { program, emptyHost, lab, client, cluster: await LabCluster.open(lab.name) };
  };
  return { checkout: await startSide('checkout'), release: await startSide('release') };
}

/**
 * Runs a stage. If its results are too noisy for a verdict, it gets the same time again, but only
 * once: each further check would be another chance for a regression to pass by luck. A stage that
 * fails returns no rounds, so its figures count as not measured, and the other stages still run.
 */
async function runStage(stage: Stage, sides: Sides, forMs: number): Promise<Round[]> {
  const startMs = performance.now();
  const elapsedMs = () => performance.now() - startMs;
  const rounds: Round[] = [];
  const measureUntil = async (untilMs: number) => {
    while (rounds.length < stage.warmUps + ROUNDS_MIN || elapsedMs() < untilMs) {
      rounds.push(await stage.measure(sides, rounds.length));
    }
  };
  try {
    await measureUntil(forMs);
    if (isTooNoisy(rounds.slice(stage.warmUps))) await measureUntil(2 * forMs);
  } catch (error) {
    console.error(`${stage.name}: ${messageOf(error)}`);
    return [];
  }
  console.log(`${stage.name}: ${rounds.length} rounds in ${Math.round(elapsedMs() / 1000)} s`);
  return rounds.slice(stage.warmUps);
}
