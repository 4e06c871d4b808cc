/** The experiments that GameDays create for their steps. */

import { deleteIfPresent } from '../../../../../agents/common/writes.ts';
import { keyOf } from '../../../../client/keys.ts';
import type { ReconcilerWatch } from '../../../../client/reconciler.ts';
import type { Client } from '../../../../client/types.ts';
import type { GameDay } from '../../kinds/game-day.ts';
import type { PlannedStep } from '../../kinds/game-day-plan.ts';
import { CHAOS_KINDS, isCarriedOut, POD_FAULT_KINDS, SEED_ANNOTATION } from '../../kinds/kinds.ts';
import type { GameDayFault } from '../../kinds/schemas/game-day.ts';
import type { Experiment } from '../../kinds/status.ts';
import { childOf, createChild } from '../common/children.ts';

type Kind = GameDayFault['kind'];
export type Child = Experiment<unknown>;

/**
 * On an experiment: the key of its GameDay. An owner reference is not enough, because a NodeChaos
 * is cluster-scoped and cannot have a namespaced owner.
 */
const GAME_DAY_ANNOTATION = 'skein.io/game-day';

const KINDS: readonly Kind[] = [...POD_FAULT_KINDS, 'NodeChaos'];
const INDEX = 'chaos/game-day';

const definitionOf = (kind: Kind) => CHAOS_KINDS[kind];
const informerOf = (client: Client, kind: Kind) => client.informer(definitionOf(kind));

/**
 * Returns the key of the experiment's GameDay. An annotation that names a GameDay in another
 * namespace is ignored.
 */
function parentKeys({ metadata: { namespace, annotations } }: Child): readonly string[] {
  const key = annotations?.[GAME_DAY_ANNOTATION];
  return key && (!namespace || key.startsWith(`${namespace}/`)) ? [key] : [];
}

/** Registers the index of experiments, and returns the watches by which they enqueue their GameDay. */
export function watchExperiments(client: Client): ReconcilerWatch[] {
  const prefilter = [GAME_DAY_ANNOTATION];
  return KINDS.map((kind) => {
    informerOf(client, kind).addIndex(INDEX, parentKeys, prefilter);
    return { kind: definitionOf(kind), keys: parentKeys, prefilter };
  });
}

/**
 * The experiments of the GameDay with this key, including those of deleted GameDays of the same
 * name.
 */
export function experimentsOf(client: Client, key: string): readonly Child[] {
  return KINDS.flatMap((kind) => informerOf(client, kind).byIndex(INDEX, key));
}

/** Deletes the experiment, whose nodes then undo the fault. */
export async function deleteExperiment(client: Client, experiment: Child): Promise<void> {
  await deleteIfPresent(client, definitionOf(experiment.kind as Kind), experiment);
}

/** Creates the experiment of a step. Returns the reason if that is refused. */
export async function createExperiment(
  client: Client,
  gameDay: GameDay,
  { name, step }: { readonly name: string; readonly step: PlannedStep },
): Promise<string | undefined> {
  const { kind, spec, seed } = step;
  if (!isCarriedOut(kind, (definition) => client.definitionOutlines().get({ name: definition }))) {
    return `Skein does not carry out ${kind} in this cluster, where Chaos Mesh's definitions are installed.`;
  }
  const child = childOf(gameDay, { kind, name, labels: {}, spec });
  const annotations = {
    ...child.metadata.annotations,
    [GAME_DAY_ANNOTATION]: keyOf(gameDay),
    [SEED_ANNOTATION]: String(seed),
  };
  const metadata = { ...(kind === 'NodeChaos' ? { name } : child.metadata), annotations };
  return createChild(client, definitionOf(kind), { ...child, metadata });
}
