/**
 * Reports faults that only the nodes' proxies know: a certificate that HAProxy refuses, or a name
 * that does not resolve.
 */

import { REFUSAL_REPEAT_MS } from '../../../../agents/node/ingress/proxy-state.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { type Finding, msSince, PATIENCE_MS } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { eventsOf } from '../common/lookups.ts';
import { titleOf } from '../common/refs.ts';

/**
 * The finding of an object that some node does not serve. Nodes repeat the Event NotServed
 * periodically while the refusal lasts, and after each change of the object. So an Event that is
 * older than that period plus PATIENCE_MS, or older than the last change, is ignored.
 */
export function evaluateRefusal(object: KubeObject, world: World): Finding | undefined {
  const event = eventsOf(world, object).find(
    (one) =>
      one.reason === 'NotServed' &&
      revisionOf(one) > revisionOf(object) &&
      msSince(world, one.lastTimestamp) < REFUSAL_REPEAT_MS + PATIENCE_MS,
  );
  if (event === undefined) return undefined;
  const minutes = Math.ceil((REFUSAL_REPEAT_MS + PATIENCE_MS) / 60_000);
  const text = `Correct the object. If you fix the cause elsewhere, such as in DNS, this report stays for up to ${minutes} minutes`;
  return {
    severity: 'error',
    reason: 'NotServed',
    cause: `${titleOf(object)} is not served in full: ${event.message}`,
    remedies: [{ text }],
  };
}

const revisionOf = ({ metadata }: KubeObject): number => Number(metadata.resourceVersion);
