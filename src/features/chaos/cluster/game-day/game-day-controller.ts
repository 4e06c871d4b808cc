/** Runs GameDays. The status is the whole state, so any leader can take the next step. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { writeStatus } from '../../../../../agents/common/writes.ts';
import { parseKey } from '../../../../client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../../client/reconciler.ts';
import type { ReconcileResult } from '../../../../client/types.ts';
import type { GameDay } from '../../kinds/game-day.ts';
import { SEED_MAX } from '../../kinds/game-day-plan.ts';
import { CHAOS_KINDS, isAdmitted } from '../../kinds/kinds.ts';
import { injectionWatch } from '../common/injections.ts';
import { endProbes, prepareProbes } from '../probes/owners.ts';
import { decideGameDay, initialStatus } from './decide-game-day.ts';
import { deleteExperiment, experimentsOf, watchExperiments } from './experiments.ts';
import { GameDayRun, gameOf, wantedExperiment } from './game-day-run.ts';
import type { GameDayPorts } from './ports.ts';

const KIND = 'GameDay';
const DEFINITION = CHAOS_KINDS.GameDay;
const DONE: ReconcileResult = { kind: 'done' };

/** Reconciles GameDays until the signal fires. */
export async function runGameDays(context: ControllerContext, ports: GameDayPorts): Promise<void> {
  const { client, clock, random, events } = context;
  const gameDays = client.informer(DEFINITION);
  const runs = new Map<string, GameDayRun>();

  /** Ends the faults and probes that the GameDay's stored status does not call for. */
  async function endUnwanted(key: string, gameDay: GameDay | undefined): Promise<void> {
    const status = gameDay?.status;
    const experiments = experimentsOf(client, key);
    const wanted = status && wantedExperiment(status, experiments);
    for (const one of experiments) if (one !== wanted) await deleteExperiment(client, one);
    const isProbing = status?.phase === 'Baseline' || status?.phase === 'Running';
    const runningUid = isProbing ? gameDay?.metadata.uid : undefined;
    await endProbes(client, { kind: KIND, key, runningUid });
    if (runs.get(key)?.uid !== runningUid) runs.delete(key);
  }

  async function reconcile(key: string): Promise<ReconcileResult> {
    const found = gameDays.get(parseKey(key));
    const isLive = found && isAdmitted(found) && found.metadata.deletionTimestamp === undefined;
    const gameDay = isLive ? found : undefined;
    await endUnwanted(key, gameDay);
    if (gameDay === undefined || gameDay.status?.phase === 'Finished') return DONE;
    if (gameDay.status === undefined) {
      const game = gameOf(gameDay, gameDay.spec.seed ?? random.int(0, SEED_MAX));
      const status = initialStatus(game, new Date(clock.nowMs()).toISOString());
      await writeStatus(client, DEFINITION, gameDay, status);
      return DONE;
    }
    const run = runs.get(key) ?? new GameDayRun({ context, ports }, gameDay, gameDay.status);
    runs.set(key, run);
    const seen = await run.observe(gameDay, gameDay.status);
    const status = decideGameDay(run.game, gameDay.status, seen);
    await writeStatus(client, DEFINITION, gameDay, status);
    if (status.verdict !== undefined) {
      const { outcome, message } = status.verdict;
      events.event(gameDay, outcome === 'Passed' ? 'Normal' : 'Warning', outcome, message);
    }
    if (status.phase === 'Finished' || status.phase === 'Paused') return DONE;
    // Run again early in the next second, so that the leader's own probes sample every second.
    return { kind: 'again', afterMs: 1_010 - (run.time.nowMs() % 1_000) };
  }

  await prepareProbes(context);
  const own = { kind: DEFINITION, keys: OWN_KEY } as const;
  const watches = [own, injectionWatch(KIND), ...watchExperiments(client)];
  await runReconciler({ ...context, name: 'chaos-game-day', watches, reconcile }).stopped;
}
