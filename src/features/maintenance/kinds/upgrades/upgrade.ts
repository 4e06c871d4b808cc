/** Upgrade and UpgradeKey (`skein.io/v1`). `definitions.ts` describes their fields. Pure. */

import type { Condition } from '../../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import type { MaintenanceWindow } from '../maintenance-window.ts';

export type UpgradePackage = {
  readonly architecture: string;
  readonly digest: string;
  readonly url?: string;
};

export type UpgradeSpec = {
  readonly packages: readonly UpgradePackage[];
  readonly window?: MaintenanceWindow;
  readonly stableSeconds: number;
  readonly healthTimeoutSeconds: number;
  readonly soakSeconds: number;
  readonly allowDowngrade: boolean;
  readonly undo: boolean;
};

export type Phase = (typeof PHASES)[number];

export type NodeProgress = {
  readonly name: string;
  readonly state: (typeof NODE_STATES)[number];
  readonly fromVersion?: string;
  readonly reason?: string;
  readonly message?: string;
  readonly baseline?: {
    readonly time: string;
    readonly faults: readonly string[];
    readonly unreadyPods: number;
  };
};

export type UpgradeStatus = {
  readonly phase: Phase;
  readonly version?: string;
  readonly progress?: string;
  readonly level?: number;
  readonly soakStartTime?: string;
  readonly nodes: readonly NodeProgress[];
  readonly conditions?: readonly Condition[];
};

export type Upgrade = KubeObject & { readonly spec: UpgradeSpec; readonly status?: UpgradeStatus };
export type UpgradeKey = KubeObject & { readonly spec: { readonly publicKey: string } };

/** The names of the definitions. */
export const UPGRADES = 'upgrades.skein.io';
export const UPGRADE_KEYS = 'upgradekeys.skein.io';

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
/** `Current`: it has the version without this Upgrade. */
export const NODE_STATES = [
  'Pending',
  'Staged',
  'Current',
  'Installing',
  'Upgraded',
  'Failed',
  'Undoing',
  'Undone',
] as const;

type WithStatus = Pick<Upgrade, 'status'>;

/** An Upgrade without a status is Pending. */
export const isInPhase = ({ status }: WithStatus, ...phases: readonly Phase[]): boolean =>
  phases.includes(status?.phase ?? 'Pending');

export const hasEnded = (upgrade: WithStatus): boolean => isInPhase(upgrade, ...END_PHASES);

/** True while a node may return to its old version, so that the feature level must not rise. */
export const holdsLevel = (upgrade: WithStatus): boolean =>
  !hasEnded(upgrade) && !isInPhase(upgrade, 'Pending', 'Staging');

/** The one node whose package may be changing. */
export const nodeInTurn = ({ status }: WithStatus): NodeProgress | undefined =>
  status?.nodes.find(({ state }) => state === 'Installing' || state === 'Undoing');

/** True from the first node's turn to the last one's, also between turns. */
export const isChangingNodes = (upgrade: WithStatus): boolean =>
  isInPhase(upgrade, 'Upgrading', 'Undoing');

/** The oldest first. */
export function byCreation(a: Upgrade, b: Upgrade): number {
  const key = ({ metadata }: Upgrade): string => `${metadata.creationTimestamp} ${metadata.name}`;
  return key(a) < key(b) ? -1 : 1;
}
