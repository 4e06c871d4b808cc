/** The events that describe the copies of a volume. Pure. */

import {
  type Copy,
  copyOn,
  type VolumeStatus,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { failureOf } from '../../../../resources/storage/replicated/summary.ts';
import { type Note, normal, type VolumeFacts, warning } from './facts.ts';

/** Warning events for the problems and warnings that nodes currently report for their copies. */
export function troublesOf({ copies, isProvisioned }: VolumeStatus): readonly Note[] {
  return copies.flatMap((copy) => {
    const problem = copy.problem ?? failureOf(copy);
    const note = (reason: string, text: string) =>
      warning(isProvisioned ? reason : 'ProvisioningFailed', `The copy on ${copy.node} ${text}`);
    return [
      ...(problem ? [note('CopyFailed', `cannot be used: ${problem}`)] : []),
      ...(copy.warning ? [note('CopyWarning', `reports: ${copy.warning}`)] : []),
    ];
  });
}

/** An event for each copy on a node with a metered link. */
export function meteredCopiesOf({ status, nodes }: VolumeFacts): readonly Note[] {
  return status.copies
    .filter(({ node }) => nodes.get(node)?.isMetered)
    .map(({ node }) =>
      normal(
        'CopyOnMeteredLink',
        `Every write crosses the metered link of ${node}. The copy there moves when the volume's pod runs on an unmetered node and a second one can take it`,
      ),
    );
}

/**
 * Events for the copies that went out of date, began to catch up or caught up between two statuses.
 * A new leader has no `before`, and reports every copy that is out of date.
 */
export function changesBetween(
  before: VolumeStatus | undefined,
  after: VolumeStatus,
): readonly Note[] {
  if (!(before ?? after).isProvisioned) return [];
  const formerOf = (copy: Copy): Copy | undefined =>
    before ? copyOn(before, copy.node) : { ...copy, state: 'InSync' };
  return after.copies.flatMap((copy) => changeOf(formerOf(copy), copy) ?? []);
}

function changeOf(
  before: Copy | undefined,
  { node, state, reason, progress }: Copy,
): Note | undefined {
  if (before === undefined) return undefined;
  if (before.state !== state) {
    return state === 'InSync'
      ? normal('CopyInSync', `The copy on ${node} is in sync`)
      : warning('CopyOutOfDate', `The copy on ${node} is out of date: ${reason}`);
  }
  const hasBegun = before.progress === undefined && progress !== undefined;
  return hasBegun ? normal('CopyCatchingUp', `The copy on ${node} is catching up`) : undefined;
}
