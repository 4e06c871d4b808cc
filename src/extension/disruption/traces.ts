/**
 * The disruptions that have begun, as their holders' own objects show. It knows these by the few
 * stored fields that release 0.4.0 writes too, and so needs no code of any feature. Pure.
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

/** Pods and the daemons of volumes outlive the restart of Skein. */
export const UPGRADE_IMPACT = { stops: ['vote'], isIrrevocable: true } as const;
export const REBOOT_STOPS = ['vote', 'copies'] as const;

/** What a NodeChaos does to its nodes. Raft does not use the wall clock, nor do volumes use Docker. */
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

/** A node that has booted again may vote without ever getting Ready, but its copies are stale. */
export function traceOfReboot(node: Node): Hold[] {
  const note = rebootNoteOf(node);
  if (note === undefined) return [];
  // The note has the kernel's boot id, a slash and the start of init; the Node has only the first.
  const [kernelBoot] = note.bootId.split('/');
  const hasBooted = (node.status?.nodeInfo?.bootID || kernelBoot) !== kernelBoot;
  // A user can write the note, and no name of an object is longer.
  const holder = { kind: 'RebootPolicy', name: note.policy.slice(0, 253) } as const;
  return [{ holder, node: node.metadata.name, stops: hasBooted ? ['copies'] : REBOOT_STOPS }];
}

export function traceOfInjection({ spec, status }: InjectionTrace): Hold[] {
  const { kind, name, uid } = spec.experiment;
  if (kind !== 'NodeChaos' || status?.ended) return [];
  return [{ holder: { kind, name, uid }, node: spec.nodeName, ...impactOf(spec.fault) }];
}
