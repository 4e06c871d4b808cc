/**
 * The chaos controller. It has one part per kind, whose code is loaded when the first object of
 * that kind appears.
 */

import { inBatches } from '../../../../agents/cluster/common/batches.ts';
import {
  type Controller,
  type ControllerContext,
  type ControllerDeps,
  controller,
  type RunController,
} from '../../../../agents/cluster/common/controller.ts';
import type { Node } from '../../../../agents/common/kinds.ts';
import type { Informer } from '../../../client/types.ts';
import {
  CHAOS_ACCOUNT,
  CHAOS_KINDS,
  type ChaosKind,
  DRAIN_ANNOTATION,
  isCarriedOut,
  POD_FAULT_KINDS,
} from '../kinds/kinds.ts';
import {
  addExperimentIndexes,
  deleteInjection,
  injectionsOfKind,
  recordsOfKind,
} from './common/injections.ts';
import type { Targeting } from './common/targeting.ts';
import type { GameDayPorts } from './game-day/ports.ts';
import type { NodeChaosPorts } from './nodes/ports.ts';
import type { ReadLog } from './workflow/task-result.ts';

export type ChaosOptions = {
  /** Without this, a Workflow is aborted if one of its Tasks has a branch that reads stdout. */
  readonly readLog?: ReadLog | undefined;
  readonly gameDay?: GameDayPorts;
  /** Called at first use. Absent: no NodeChaos is carried out. */
  readonly nodes?: () => Promise<NodeChaosPorts>;
};

type Part = {
  readonly kind: ChaosKind;
  /**
   * A kind of experiment that this part creates and that the garbage collector cannot delete. The
   * part also runs if such experiments exist, to clean them up.
   */
  readonly leaves?: ChaosKind;
  /**
   * True if an earlier leader has left work for this part, even though no experiment may remain.
   */
  readonly hasLeftovers?: (context: ControllerContext) => Promise<boolean>;
  readonly load: (options: ChaosOptions) => Promise<RunController>;
};

const PARTS: readonly Part[] = [
  ...POD_FAULT_KINDS.map((kind) =>
    experiments(kind, async () => (await import('./pods/pod-targeting.ts')).podTargeting(kind)),
  ),
  {
    kind: 'NodeChaos',
    hasLeftovers: hasDrainedNodes,
    async load({ nodes }) {
      const { runNodeChaos } = await import('./nodes/node-chaos-controller.ts');
      const ports = await nodes?.();
      return (context) => runNodeChaos(context, ports);
    },
  },
  {
    kind: 'Schedule',
    load: async () => (await import('./schedule/schedule-controller.ts')).runSchedules,
  },
  {
    kind: 'Workflow',
    async load({ readLog }) {
      const { runWorkflows } = await import('./workflow/workflow-controller.ts');
      return (context) => runWorkflows(context, readLog);
    },
  },
  {
    kind: 'StatusCheck',
    load: async () => (await import('./status-check/status-check-controller.ts')).runStatusChecks,
  },
  {
    kind: 'GameDay',
    leaves: 'NodeChaos',
    async load({ gameDay = {} }) {
      const { runGameDays } = await import('./game-day/game-day-controller.ts');
      return (context) => runGameDays(context, gameDay);
    },
  },
];

export function createChaosController(
  deps: ControllerDeps,
  options: ChaosOptions = {},
): Controller {
  return controller(deps, { name: 'chaos', component: CHAOS_ACCOUNT }, async (context) => {
    const { client, signal } = context;
    await client.definitionOutlines().whenSynced(signal);
    await addExperimentIndexes(client, signal);
    await Promise.all(PARTS.map((part) => runPart(context, part, options)));
  });
}

/** The part for a kind whose objects are experiments: they choose targets and order Injections. */
function experiments<Spec>(
  kind: Targeting['kind'],
  targeting: () => Promise<Targeting<Spec>>,
): Part {
  const load = async (): Promise<RunController> => {
    const { runExperiments } = await import('./experiments/experiments-controller.ts');
    // Admission has checked that objects of the kind have its spec.
    const loaded = (await targeting()) as Targeting;
    return (context) => runExperiments(context, loaded);
  };
  return { kind, load };
}

/**
 * Runs the part once there is work for it. If the real Chaos Mesh takes the kind over, stops the
 * part and deletes its Injections.
 */
async function runPart(
  context: ControllerContext,
  { kind, leaves, hasLeftovers, load }: Part,
  options: ChaosOptions,
): Promise<void> {
  const { client, signal } = context;
  const outlines = client.definitionOutlines();
  const objects = client.informer(CHAOS_KINDS[kind]);
  const isOurs = () => isCarriedOut(kind, (name) => outlines.get({ name }));
  const hasRecords = (of?: ChaosKind) => of !== undefined && !recordsOfKind(client, of).next().done;
  const isUnfinished = (await hasLeftovers?.(context)) ?? false;
  const isUsed = () =>
    isUnfinished || !objects.keys().next().done || hasRecords(kind) || hasRecords(leaves);
  const injections = () =>
    injectionsOfKind(client, kind).filter(({ metadata }) => !metadata.deletionTimestamp);
  const hasInjections = () => !injections().next().done;
  while (!signal.aborted) {
    await until(signal, [outlines, objects], () => hasInjections() || (isOurs() && isUsed()));
    if (signal.aborted) return;
    if (!isOurs()) {
      await inBatches(injections(), (one) => deleteInjection(client, one));
      continue;
    }
    const handedOver = new AbortController();
    const whileOurs = AbortSignal.any([signal, handedOver.signal]);
    void until(whileOurs, [outlines], () => !isOurs()).then(() => handedOver.abort());
    const run = await load(options);
    await run({ ...context, signal: whileOurs }).catch((error: unknown) => {
      if (!whileOurs.aborted) throw error;
    });
  }
}

async function hasDrainedNodes({ client, signal }: ControllerContext): Promise<boolean> {
  const nodes = client.informer('Node');
  nodes.addIndex(DRAIN_ANNOTATION, drainIndex, [DRAIN_ANNOTATION]);
  await nodes.whenIndexed(signal);
  return nodes.countByIndex(DRAIN_ANNOTATION, 'drained') > 0;
}

const drainIndex = ({ metadata }: Node): string[] =>
  metadata.annotations?.[DRAIN_ANNOTATION] === undefined ? [] : ['drained'];

/** Resolves when `holds` is true, now or after a change in one of the informers, or on the signal. */
async function until(
  signal: AbortSignal,
  informers: readonly Pick<Informer<unknown>, 'subscribe'>[],
  holds: () => boolean,
): Promise<void> {
  if (signal.aborted || holds()) return;
  const { promise, resolve } = Promise.withResolvers<unknown>();
  const onChange = () => holds() && resolve(undefined);
  const ends = informers.map((one) => one.subscribe(onChange, undefined, { changesOnly: true }));
  signal.addEventListener('abort', resolve);
  await promise;
  signal.removeEventListener('abort', resolve);
  for (const end of ends) end();
}
