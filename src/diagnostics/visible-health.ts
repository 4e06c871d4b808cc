/**
 * Hides object names in a node's health checks. The permission to read a Node does not cover the
 * names of objects in other namespaces. Pure.
 */

import * as v from 'valibot';
import { anyRecord, declareMessage, NO_BODY } from '../actors/messages/message.ts';
import type { NodeStatusReport } from '../control/types.ts';
import type { ReadAccess } from './types.ts';

/** Returns a replica's health checks. */
export const HEALTH_CHECKS = declareMessage({
  method: 'node.health',
  senders: ['replica'],
  body: NO_BODY,
  answer: v.array(anyRecord<NodeStatusReport['health'][number]>()),
  deadlineMs: 3000,
});

const NAMED_KINDS = ['Service', 'Pod'];
const WITHOUT_NAMES =
  'this node knows no leader, and may not serve everything; "skein status" as root there has the details';

/** Returns `status` as `access` may see it. Without `access`, the names are hidden. */
export function withVisibleHealth<T extends Pick<NodeStatusReport, 'health'>>(
  status: T,
  access?: Pick<ReadAccess, 'mayList'>,
): T {
  const maySeeNames = () =>
    NAMED_KINDS.every((kind) => access?.mayList({ apiVersion: 'v1', kind }));
  const health = status.health.map((one) =>
    one.check === 'serving' && !maySeeNames() ? { ...one, detail: WITHOUT_NAMES } : one,
  );
  return { ...status, health };
}
