/** The phases of an Upgrade, without its schema: every node and command loads this. Pure. */

import type { KubeObject } from '../../../resources/types.ts';

export type Phase = (typeof PHASES)[number];

type WithStatus = { readonly status?: { readonly phase: Phase } | undefined };

/** The reason of Healthy while all nodes have the version, and a witness lacks it. */
export const WITNESS_NOT_UPGRADED = 'WitnessNotUpgraded';

export const DEFAULT_SECONDS = { stable: 30, healthTimeout: 300, soak: 86_400 } as const;

export const END_PHASES = ['Completed', 'Undone', 'Superseded'] as const;
export const PHASES = [
  'Pending',
  'Staging',
  'Upgrading',
  'Soaking',
  'Failed',
  'Undoing',
  ...END_PHASES,
] as const;

/** An Upgrade without a status is Pending. */
export const isInPhase = ({ status }: WithStatus, ...phases: readonly Phase[]): boolean =>
  phases.includes(status?.phase ?? 'Pending');

export const hasEnded = (upgrade: WithStatus): boolean => isInPhase(upgrade, ...END_PHASES);

/**
 * True while a node may return to its old version. The feature level must not rise during that
 * time.
 */
export const holdsLevel = (upgrade: WithStatus): boolean =>
  !hasEnded(upgrade) && !isInPhase(upgrade, 'Pending', 'Staging');

/**
 * True while the Upgrade installs on nodes or undoes that, including the time between two nodes.
 */
export const isChangingNodes = (upgrade: WithStatus): boolean =>
  isInPhase(upgrade, 'Upgrading', 'Undoing');

/** The oldest first. */
export function byCreation(a: KubeObject, b: KubeObject): number {
  const key = ({ metadata }: KubeObject): string =>
    `${metadata.creationTimestamp} ${metadata.name}`;
  return key(a) < key(b) ? -1 : 1;
}

/**
 * An annotation on the Upgrade of a Bundle. It says that the hub requested the undo, and not an
 * operator at the site.
 */
export const HUB_UNDO_ANNOTATION = 'skein.io/undone-by-hub';
