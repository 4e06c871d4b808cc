/**
 * How long the replicated volumes of a lost node wait for its return, as far as its Node tells. The
 * wait is no part of fencing: it only avoids restarting a database for a node that is about to
 * return. Pure.
 */

import { findCondition } from '../../src/resources/common/conditions.ts';
import { STOPPED_AT_ANNOTATION } from './host-state.ts';
import type { Node } from './kinds.ts';
import { IMPAIRED_REASONS, impairmentOf } from './node-health.ts';
import { UPGRADING_ANNOTATION } from './node-maintenance.ts';
import { isUndialable } from './undialable.ts';
import { volumeSpaceOf } from './volume-space.ts';

/** The wait for a node whose machine is not clearly gone, from when the node became NotReady. */
export const RETURN_WAIT_MS = 10_000;

/** The reason of Ready=Unknown if nothing but the node's silence is known; the same as Kubernetes'. */
const SILENT_REASON = 'NodeStatusUnknown';
/** An orderly stop of Skein explains a silence that is noticed within this time. */
const STOP_MS_MAX = 10_000;

/**
 * The time from NotReady until the volumes of `node` fail over, if its host does not answer. For a
 * Ready node, it is the wait that a power cut would bring now. The controller also waits
 * `RETURN_WAIT_MS` after a site's boot, and while the node of the other copy is in doubt.
 */
export function failOverWaitMs(node: Node): number {
  const mayReturnSoon =
    volumeSpaceOf(node)?.metered === true ||
    impairmentOf(node)?.reason === IMPAIRED_REASONS.presence ||
    node.metadata.annotations?.[UPGRADING_ANNOTATION] !== undefined ||
    // Behind NAT, the probe of the host needs a tunnel that only the node's Skein process repairs.
    isUndialable(node) ||
    isSilenceExplained(node);
  return mayReturnSoon ? RETURN_WAIT_MS : 0;
}

/** True if the node is known to be cut off from the leader only, refused, or stopped on purpose. */
function isSilenceExplained(node: Node): boolean {
  const ready = findCondition(node, 'Ready');
  if (ready?.status !== 'Unknown') return false;
  const stoppedMs = Date.parse(node.metadata.annotations?.[STOPPED_AT_ANNOTATION] ?? '');
  const lostMs = Date.parse(ready.lastTransitionTime ?? '');
  return ready.reason !== SILENT_REASON || Math.abs(lostMs - stoppedMs) < STOP_MS_MAX;
}
