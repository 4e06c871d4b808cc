/** The names of the chaos kinds, their annotations, and whether Skein carries them out. */

import { PREINSTALLED_LABEL } from '../../../resources/apiextensions/preinstalled.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { INJECTION_KIND } from './injection.ts';

export const CHAOS_MESH_GROUP = 'chaos-mesh.org';

/** The name of each kind's definition, by which the client knows the kind. */
export const CHAOS_KINDS = {
  PodChaos: 'podchaos.chaos-mesh.org',
  NetworkChaos: 'networkchaos.chaos-mesh.org',
  StressChaos: 'stresschaos.chaos-mesh.org',
  DNSChaos: 'dnschaos.chaos-mesh.org',
  HTTPChaos: 'httpchaos.chaos-mesh.org',
  IOChaos: 'iochaos.chaos-mesh.org',
  TimeChaos: 'timechaos.chaos-mesh.org',
  Schedule: 'schedules.chaos-mesh.org',
  Workflow: 'workflows.chaos-mesh.org',
  StatusCheck: 'statuschecks.chaos-mesh.org',
  NodeChaos: 'nodechaos.skein.io',
  GameDay: 'gamedays.skein.io',
  ExperimentRecord: 'experimentrecords.skein.io',
  Injection: INJECTION_KIND,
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

/** The kinds that users of Chaos Mesh write and Skein lacks, with Chaos Mesh's names and scopes. */
export const UNSUPPORTED_KINDS = [
  { kind: 'AWSChaos', plural: 'awschaos', namespaced: true },
  { kind: 'AzureChaos', plural: 'azurechaos', namespaced: true },
  { kind: 'BlockChaos', plural: 'blockchaos', namespaced: true },
  { kind: 'GCPChaos', plural: 'gcpchaos', namespaced: true },
  { kind: 'JVMChaos', plural: 'jvmchaos', namespaced: true },
  { kind: 'KernelChaos', plural: 'kernelchaos', namespaced: true },
  { kind: 'PhysicalMachine', plural: 'physicalmachines', namespaced: true },
  { kind: 'PhysicalMachineChaos', plural: 'physicalmachinechaos', namespaced: true },
  { kind: 'RemoteCluster', plural: 'remoteclusters', namespaced: false },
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
  return isOfChaosMesh(kind) ? `${CHAOS_MESH_GROUP}/v1alpha1` : 'skein.io/v1';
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

/** Why a cluster may lack a resource of chaos experiments; undefined for any other resource. */
export function whyNotServed(group: string, plural: string): string | undefined {
  const name = `${plural}.${group}`;
  if (Object.values<string>(CHAOS_KINDS).includes(name)) {
    return `${name} is installed at feature level 4, which the cluster reaches by itself when every node runs release 0.4 or later: skein status -o json shows the level`;
  }
  return group === CHAOS_MESH_GROUP
    ? `Skein does not carry out ${name}: install Chaos Mesh for it`
    : undefined;
}

/** The refusal for the kind or plural `name` of UNSUPPORTED_KINDS; undefined for any other. */
export function whyUnsupported(group: string, name: string): string | undefined {
  if (group !== CHAOS_MESH_GROUP) return undefined;
  const kind = UNSUPPORTED_KINDS.find((one) => one.plural === name || one.kind === name)?.kind;
  if (kind === undefined) return undefined;
  return kind.endsWith('Chaos')
    ? `Skein does not carry out ${kind}: install Chaos Mesh for it, or use one of ${POD_FAULT_KINDS.join(', ')} and NodeChaos`
    : `Skein does not support ${kind}: install Chaos Mesh for it`;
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

function isOfChaosMesh(kind: ChaosKind): boolean {
  return CHAOS_KINDS[kind].endsWith(CHAOS_MESH_GROUP);
}
