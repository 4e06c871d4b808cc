/** The names of the chaos kinds, their annotations, and whether Skein carries them out. */

import { PREINSTALLED_LABEL } from '../../../resources/apiextensions/preinstalled.ts';
import {
  CHAOS_MESH_GROUP,
  CHAOS_MESH_KINDS,
  CHAOS_MESH_VERSION,
} from '../../../resources/foreign/chaos-mesh.ts';
import type { KubeObject } from '../../../resources/types.ts';

/** The name of each kind's definition, by which the client knows the kind. */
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

/** What a stop or a failed StatusCheck ends. Parents come first, so that they start nothing new. */
export const PAUSED_KINDS = [
  'Schedule',
  'Workflow',
  'GameDay',
  'NodeChaos',
  ...POD_FAULT_KINDS,
] as const;

/** The service account in kube-system of the controllers of all these kinds. */
export const CHAOS_ACCOUNT = 'chaos-controller';

export const PAUSE_ANNOTATION = 'experiment.chaos-mesh.org/pause';
/** With the same seed, an experiment chooses the same targets in the same cluster. */
export const SEED_ANNOTATION = 'skein.io/chaos-seed';
/** With the value `true`, a PodChaos may break PodDisruptionBudgets. */
export const IGNORE_BUDGETS_ANNOTATION = 'skein.io/ignore-disruption-budgets';
/** With the value `true`, another pod takes the place of a chosen one that is gone. */
export const REPLACE_ANNOTATION = 'skein.io/chaos-replace-targets';
/** With the value `enabled`, it allows experiments on the pods of a namespace. */
export const INJECT_ANNOTATION = 'chaos-mesh.org/inject';
/** The user with whose rights the spec was admitted. Only admission sets it. */
export const AUTHOR_ANNOTATION = 'chaos.skein.io/author';

/** Chaos Mesh has this definition, and Skein does not. */
export const CHAOS_MESH_MARKER = 'podnetworkchaos.chaos-mesh.org';

type WithMetadata = Pick<KubeObject, 'metadata'>;

export function isPodFaultKind(kind: string): kind is PodFaultKind {
  return (POD_FAULT_KINDS as readonly string[]).includes(kind);
}

export function apiVersionOf(kind: ChaosKind): string {
  return isOfChaosMesh(kind) ? `${CHAOS_MESH_GROUP}/${CHAOS_MESH_VERSION}` : 'skein.io/v1';
}

/**
 * False if the kind's definition is missing or a user's, or if the kind is Chaos Mesh's and Chaos
 * Mesh is installed. `definitionNamed` may return outlines.
 */
export function isCarriedOut(
  kind: ChaosKind,
  definitionNamed: (name: string) => WithMetadata | undefined,
): boolean {
  const labels = definitionNamed(CHAOS_KINDS[kind])?.metadata.labels;
  if (labels?.[PREINSTALLED_LABEL] === undefined) return false;
  return !isOfChaosMesh(kind) || definitionNamed(CHAOS_MESH_MARKER) === undefined;
}

/** False for an object that was written unchecked, while Skein stood aside. It must not run. */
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

/** On a Node that a NodeChaos drains. */
export const DRAIN_ANNOTATION = 'chaos.skein.io/drain';
