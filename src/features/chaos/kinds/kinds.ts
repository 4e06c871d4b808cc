/** The names of the chaos kinds, their annotations, and whether Skein carries them out. */

import { PREINSTALLED_LABEL } from '../../../resources/apiextensions/preinstalled.ts';
import {
  CHAOS_MESH_GROUP,
  CHAOS_MESH_KINDS,
  CHAOS_MESH_VERSION,
} from '../../../resources/foreign/chaos-mesh.ts';
import type { KubeObject } from '../../../resources/types.ts';

/**
 * The name of each kind's CustomResourceDefinition. The client identifies the kind by this name.
 */
export const CHAOS_KINDS = {
  ...CHAOS_MESH_KINDS,
  NodeChaos: 'nodechaos.skein.io',
  GameDay: 'gamedays.skein.io',
  ExperimentRecord: 'experimentrecords.skein.io',
  Injection: 'injections.skein.io',
} as const;

export type ChaosKind = keyof typeof CHAOS_KINDS;

/** The kinds that users write. */
export type ExperimentKind = Exclude<ChaosKind, 'Injection' | 'ExperimentRecord'>;

/** The kinds that select pods and disturb them. */
export const POD_FAULT_KINDS = [
  'PodChaos',
  'NetworkChaos',
  'StressChaos',
  'DNSChaos',
  'HTTPChaos',
  'IOChaos',
  'TimeChaos',
] as const;

export type PodFaultKind = (typeof POD_FAULT_KINDS)[number];

/**
 * The kinds that `skein chaos stop` or a failed StatusCheck pauses or aborts. Kinds that create
 * experiments come first, so that they start nothing new in the meantime.
 */
export const PAUSED_KINDS = [
  'Schedule',
  'Workflow',
  'GameDay',
  'NodeChaos',
  ...POD_FAULT_KINDS,
] as const;

/** The service account, in kube-system, that the controllers of all chaos kinds use. */
export const CHAOS_ACCOUNT = 'chaos-controller';

export const PAUSE_ANNOTATION = 'experiment.chaos-mesh.org/pause';
/** With the same seed, an experiment chooses the same targets in the same cluster. */
export const SEED_ANNOTATION = 'skein.io/chaos-seed';
/** With the value `true`, a PodChaos may break PodDisruptionBudgets. */
export const IGNORE_BUDGETS_ANNOTATION = 'skein.io/ignore-disruption-budgets';
/** With the value `true`, a chosen pod that is gone is replaced by another matching pod. */
export const REPLACE_ANNOTATION = 'skein.io/chaos-replace-targets';
/** On a Namespace. The value `enabled` allows experiments on the namespace's pods. */
export const INJECT_ANNOTATION = 'chaos-mesh.org/inject';
/** The user with whose rights the spec was admitted. Only admission sets it. */
export const AUTHOR_ANNOTATION = 'chaos.skein.io/author';

/**
 * Only the real Chaos Mesh installs this definition, so its presence shows that Chaos Mesh is
 * installed.
 */
export const CHAOS_MESH_MARKER = 'podnetworkchaos.chaos-mesh.org';

type WithMetadata = Pick<KubeObject, 'metadata'>;

export function isPodFaultKind(kind: string): kind is PodFaultKind {
  return (POD_FAULT_KINDS as readonly string[]).includes(kind);
}

export function apiVersionOf(kind: ChaosKind): string {
  return isOfChaosMesh(kind) ? `${CHAOS_MESH_GROUP}/${CHAOS_MESH_VERSION}` : 'skein.io/v1';
}

/**
 * Whether Skein's controllers run objects of this kind. False if the kind's definition is missing
 * or was installed by a user, or if the kind is Chaos Mesh's and the real Chaos Mesh is installed.
 * `definitionNamed` need not return whole definitions: only their metadata is read.
 */
export function isCarriedOut(
  kind: ChaosKind,
  definitionNamed: (name: string) => WithMetadata | undefined,
): boolean {
  const labels = definitionNamed(CHAOS_KINDS[kind])?.metadata.labels;
  if (labels?.[PREINSTALLED_LABEL] === undefined) return false;
  return !isOfChaosMesh(kind) || definitionNamed(CHAOS_MESH_MARKER) === undefined;
}

/**
 * False for an object that admission did not check, because Skein did not carry out its kind when
 * it was written (see `isCarriedOut`). Such an object must not run.
 */
export function isAdmitted({ metadata }: WithMetadata): boolean {
  return metadata.annotations?.[AUTHOR_ANNOTATION] !== undefined;
}

export function isPaused({ metadata }: WithMetadata): boolean {
  return metadata.annotations?.[PAUSE_ANNOTATION] === 'true';
}

/** True if the namespace exists and allows experiments on its pods. */
export function hasOptedIn(namespace: WithMetadata | undefined): boolean {
  return namespace?.metadata.annotations?.[INJECT_ANNOTATION] === 'enabled';
}

export function isOfChaosMesh(kind: ChaosKind): boolean {
  return CHAOS_KINDS[kind].endsWith(CHAOS_MESH_GROUP);
}

/** Set on a Node while a NodeChaos drains it. The value is a `DrainNote` as JSON. */
export const DRAIN_ANNOTATION = 'chaos.skein.io/drain';
