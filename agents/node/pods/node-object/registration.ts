/** What the settings of a node put into its Node, at the registration and at later starts. Pure. */

import type { Node, Taint } from '../../../common/kinds.ts';
import { TAINT_UNINITIALIZED } from '../../../common/taints.ts';

export type Registration = {
  /** Labels set once at each start. Users' changes last until the next start. Default none. */
  readonly startLabels?: Readonly<Record<string, string>>;
  /** NodeRestriction lets a node set taints only when it creates its Node. Default none. */
  readonly taints?: readonly Taint[];
  /** A cloud controller initializes the Node, and writes its addresses. Default false. */
  readonly hasCloudProvider?: boolean;
  /** Default: none, or the cloud controller's. */
  readonly providerId?: string;
};

const UNINITIALIZED: Taint = {
  key: TAINT_UNINITIALIZED,
  value: 'true',
  effect: 'NoSchedule',
};

/** The spec of a new Node. */
export function initialSpec({
  taints = [],
  hasCloudProvider,
  providerId,
}: Registration): Node['spec'] {
  const needsCloud = hasCloudProvider && !taints.some((one) => isSame(one, UNINITIALIZED));
  const all = needsCloud ? [...taints, UNINITIALIZED] : [...taints];
  return { ...(all.length > 0 && { taints: all }), ...(providerId && { providerID: providerId }) };
}

/** A warning for each setting that cannot be applied to the existing Node, with what to do. */
export function unappliedSettings(registration: Registration, { metadata, spec }: Node): string[] {
  const { taints = [], hasCloudProvider, providerId } = registration;
  const has = (taint: Taint) =>
    spec.taints?.some((one) => isSame(one, taint) && (one.value ?? '') === (taint.value ?? ''));
  const command = ({ key, value, effect }: Taint) =>
    `kubectl taint node ${metadata.name} --overwrite ${key}${value ? `=${value}` : ''}:${effect}`;
  const late = (flag: string, taint: Taint) =>
    `${flag} taints only a new Node; to taint this one, run: ${command(taint)}`;
  const isUnknownToCloud = hasCloudProvider && !spec.providerID && !has(UNINITIALIZED);
  const hasOtherId = providerId && spec.providerID && providerId !== spec.providerID;
  return [
    ...taints.filter((taint) => !has(taint)).map((taint) => late('--node-taint', taint)),
    ...(isUnknownToCloud ? [late('--cloud-provider', UNINITIALIZED)] : []),
    ...(hasOtherId
      ? [`--provider-id has no effect: the Node has ${spec.providerID}, which cannot be changed`]
      : []),
  ];
}

const isSame = (one: Taint, other: Taint): boolean =>
  one.key === other.key && one.effect === other.effect;
