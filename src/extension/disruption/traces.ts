/**
 * Finds the disruptions that have begun from their holders' own objects ("traces"). It reads only a
 * few stored fields, which release 0.4.0 writes too, and so needs no code of any feature. Pure.
 */

import type { Node } from '../../../agents/common/kinds.ts';
import { rebootNoteOf } from '../../../agents/common/node-maintenance.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { Hold } from './holds.ts';

type Fault = { readonly action: string; readonly process?: string | undefined };

export type UpgradeTrace = Pick<KubeObject, 'metadata'> & {
  readonly status?: {
    readonly phase: string;
    readonly nodes?: readonly { readonly name: string; readonly state: string }[];
  };
};

export type InjectionTrace = {
  readonly spec: {
    readonly nodeName: string;
    readonly experiment: { readonly kind: string; readonly name: string; readonly uid: string };
    readonly fault: Fault;
  };
  readonly status?: { readonly ended?: string };
};

/**
 * An upgrade stops only the node's vote, because pods and the volume daemons keep running while
 * Skein restarts.
 */
export const UPGRADE_IMPACT = { stops: ['vote'], isIrrevocable: true } as const;
export const REBOOT_STOPS = ['vote', 'copies'] as const;

/**
 * Returns what a NodeChaos fault stops on its nodes. A clock shift stops nothing, because Raft does
 * not use the wall clock. Nor does a fault of the container runtime, which volumes do not use.
 */
export function impactOf({ action, process }: Fault): Pick<Hold, 'stops' | 'isIrrevocable'> {
  if (process === 'docker' || action === 'drain' || action === 'clock-shift') return { stops: [] };
  if (action === 'reboot' || action === 'power-cut')
    return { stops: REBOOT_STOPS, isIrrevocable: true };
  return {
    stops: action === 'partition' || action === 'fill-disk' ? ['vote', 'copies'] : ['vote'],
  };
}

export function traceOfUpgrade({ metadata: { name, uid }, status }: UpgradeTrace): Hold[] {
  const turns = status?.nodes?.filter(({ state }) => state === 'Installing' || state === 'Undoing');
  const holder = { kind: 'Upgrade', name, uid } as const;
  return (turns ?? []).map((turn) => ({ holder, node: turn.name, ...UPGRADE_IMPACT }));
}

export const isRollingOut = ({ metadata, status }: UpgradeTrace): boolean =>
  !metadata.deletionTimestamp && (status?.phase === 'Upgrading' || status?.phase === 'Undoing');

/**
 * Returns the hold for a Node's reboot note. Once the node has booted again, the hold stops only
 * its copies: the node may vote even if it never becomes Ready, but its copies are stale.
 */
export function traceOfReboot(node: Node): Hold[] {
  const note = rebootNoteOf(node);
  if (note === undefined) return [];
  // The note's `bootId` is `<kernel boot id>/<start time of init>`. The Node's status has only the
  // kernel boot id.
  const [kernelBoot] = note.bootId.split('/');
  const hasBooted = (node.status?.nodeInfo?.bootID || kernelBoot) !== kernelBoot;
  // Truncate the name, because a user can write the note. No object's name is longer than 253
  // characters.
  const holder = { kind: 'RebootPolicy', name: note.policy.slice(0, 253) } as const;
  return [{ holder, node: node.metadata.name, stops: hasBooted ? ['copies'] : REBOOT_STOPS }];
}

export function traceOfInjection({ spec, status }: InjectionTrace): Hold[] {
  const { kind, name, uid } = spec.experiment;
  if (kind !== 'NodeChaos' || status?.ended) return [];
  return [{ holder: { kind, name, uid }, node: spec.nodeName, ...impactOf(spec.fault) }];
}
