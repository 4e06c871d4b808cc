/** One GameDay as the current leader runs it. It gathers the inputs of `decideGameDay`. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { keyOf } from '../../../../client/keys.ts';
import type { ObjectRef } from '../../../../contracts/diagnostics.ts';
import { ABORT_ANNOTATION, type GameDay, type GameDayStatus } from '../../kinds/game-day.ts';
import { planGameDay } from '../../kinds/game-day-plan.ts';
import { isPaused } from '../../kinds/kinds.ts';
import { namePart } from '../common/children.ts';
import { type OwnerClock, ownerClock } from '../probes/owner-clock.ts';
import { referenceTo } from '../probes/owners.ts';
import { currentIndex, type Game, type Seen } from './decide-game-day.ts';
import { type Child, createExperiment, experimentsOf } from './experiments.ts';
import { gatherTimeline } from './gather-timeline.ts';
import { WatchedProbe, type Watcher } from './watch-probe.ts';

/**
 * The kinds of object that a GameDay's status may mention, within its namespace. The role `view`
 * can read all of them.
 */
const TOLD_KINDS: ReadonlySet<string> = new Set([
  ...['Pod', 'Service', 'Endpoints', 'EndpointSlice', 'Event', 'PersistentVolumeClaim'],
  ...['Deployment', 'ReplicaSet', 'StatefulSet', 'DaemonSet', 'Job'],
  ...['HorizontalPodAutoscaler', 'PodDisruptionBudget', 'NetworkPolicy', 'ResourceQuota'],
]);
const ABORT_LENGTH_MAX = 400;

export function gameOf({ metadata: { name, uid = '' }, spec }: GameDay, seed: number): Game {
  return { ...planGameDay(spec, seed), prefix: `${namePart(name, 40)}-${uid.slice(0, 8)}` };
}

/** The experiment of the step whose fault is under way. */
export function wantedExperiment(status: GameDayStatus, all: readonly Child[]): Child | undefined {
  const step = status.steps.find(({ phase }) => phase === 'Injecting');
  return all.find(
    ({ kind, metadata }) => kind === step?.kind && metadata.name === step?.experiment,
  );
}

export class GameDayRun {
  readonly game: Game;
  readonly time: OwnerClock;
  readonly #watcher: Watcher;
  readonly #probes: readonly WatchedProbe[];

  constructor(
    { context, ports }: Pick<Watcher, 'ports'> & { readonly context: ControllerContext },
    gameDay: GameDay,
    status: GameDayStatus,
  ) {
    const { client, clock } = context;
    const reference = referenceTo('GameDay', gameDay);
    this.game = gameOf(gameDay, status.seed);
    this.time = ownerClock(clock, status.startTime, status.countedUntilMs);
    // The status may mention Nodes only if a fault is a NodeChaos, because only a cluster
    // administrator can have written such a GameDay.
    const tellsOfNodes = gameDay.spec.faults.some(({ kind }) => kind === 'NodeChaos');
    const mayRead = ({ kind, namespace }: ObjectRef) =>
      kind === 'Node' ? tellsOfNodes : namespace === reference.namespace && TOLD_KINDS.has(kind);
    this.#watcher = { context, ports, client, reference, time: this.time, mayRead };
    this.#probes = this.game.probes.map((probe) => new WatchedProbe(this.#watcher, probe));
  }

  get uid(): string {
    return this.#watcher.reference.uid;
  }

  /**
   * Starts or keeps the probes and the fault that `status` calls for, and returns what they report.
   * Starts nothing if the GameDay is paused or aborted.
   */
  async observe(gameDay: GameDay, status: GameDayStatus): Promise<Seen> {
    const { client } = this.#watcher;
    const find = () => wantedExperiment(status, experimentsOf(client, keyOf(gameDay)));
    const stop = { isPaused: isPaused(gameDay), abort: abortOf(gameDay, find()) };
    if (stop.isPaused || stop.abort !== undefined || status.phase === 'Paused') {
      return { ...stop, nowMs: this.time.nowMs(), untilMs: 0, seconds: [], entries: [] };
    }
    const refusal = find() ? undefined : await this.#startFault(gameDay, status);
    const observed = await Promise.all(this.#probes.map((probe) => probe.observe()));
    const untilMs = Math.min(...observed.map((one) => one.untilMs));
    // Gather the timeline only when there are new seconds to count. Unless it is cut short, a
    // GameDay ends only while counting, so its final status still has the whole timeline.
    const entries = untilMs > status.countedUntilMs ? await gatherTimeline(this.#watcher) : [];
    const stoppedOn = this.#probes.find(({ run }) => run.stoppedOn)?.run.stoppedOn;
    return {
      isPaused: false,
      abort: stoppedOn && `skein chaos stop was run on node ${stoppedOn}.`,
      nowMs: this.time.nowMs(),
      untilMs,
      seconds: observed.map(({ seconds }) => seconds),
      entries,
      experiment: find(),
      refusal,
    };
  }

  /**
   * Creates the current step's experiment. Its name is stored in the status beforehand, so a new
   * leader does not create a second one.
   */
  async #startFault(gameDay: GameDay, status: GameDayStatus): Promise<string | undefined> {
    const index = currentIndex(status);
    const { phase, experiment: name, experimentUid } = status.steps[index] ?? {};
    const step = this.game.steps[index];
    if (phase !== 'Injecting' || !name || !step || experimentUid !== undefined) return undefined;
    return createExperiment(this.#watcher.client, gameDay, { name, step });
  }
}

function abortOf({ metadata }: GameDay, experiment: Child | undefined): string | undefined {
  const reason = metadata.annotations?.[ABORT_ANNOTATION]?.slice(0, ABORT_LENGTH_MAX);
  if (reason !== undefined) {
    return reason === '' || reason === 'true' ? 'It was aborted.' : `It was aborted: ${reason}`;
  }
  if (experiment === undefined || !isPaused(experiment)) return undefined;
  return `${experiment.kind} ${experiment.metadata.name} was stopped.`;
}
