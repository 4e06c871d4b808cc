/**
 * A condition that a node reports about its housekeeping. It is added to the Node only when it
 * first has a status other than False, and it changes neither readiness nor scheduling.
 */

import type { ReconcileResult } from '../../../src/client/types.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import type { NodeAgentContext } from './node-agent.ts';
import { type ConditionState, writeCondition } from './node-condition.ts';

/** The types that report a fault while they are True. Their messages are `cause; remedy`. */
export const HOUSEKEEPING_FAULTS = {
  copies: 'OrphanedCopies',
  images: 'ImageArchiveFailed',
  snapshots: 'SnapshotFailed',
} as const;

/** The Node may not be registered yet, and a write fails without a quorum. */
const RETRY_MS = 5_000;
const MESSAGE_CHARS_MAX = 2_000;

/**
 * Returns the setter of the condition `type`, which never waits. The last state is written, with an
 * event, as soon as that is possible. Before the first call the state of a previous process stays.
 */
export function standingCondition(
  agent: NodeAgentContext,
  type: string,
): (state: ConditionState) => void {
  const { client, nodeName } = agent;
  const isFault = Object.values<string>(HOUSEKEEPING_FAULTS).includes(type);
  let wanted: ConditionState | undefined;

  async function reconcile(): Promise<ReconcileResult> {
    const node = client.informer('Node').get({ name: nodeName });
    const present = findCondition(node, type);
    if (wanted === undefined) return { kind: 'done' };
    const isWritten = present
      ? present.status === wanted.status && present.message === wanted.message
      : wanted.status === 'False';
    const news = { condition: { type, ...wanted }, isWarning: isFault && wanted.status === 'True' };
    if (isWritten || (node && (await writeCondition(agent, node, news)))) return { kind: 'done' };
    return { kind: 'again', afterMs: RETRY_MS };
  }

  const writes = agent.reconcile({
    name: `condition-${type}`,
    concurrency: 1,
    watches: [
      {
        kind: 'Node',
        keys: ({ metadata }) => (metadata.name === nodeName ? [nodeName] : []),
        prefilter: [type],
      },
    ],
    reconcile,
  });
  return (state) => {
    wanted = { ...state, message: state.message.slice(0, MESSAGE_CHARS_MAX) };
    writes.add(nodeName);
  };
}
