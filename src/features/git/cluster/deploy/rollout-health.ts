/** What the status of a Bundle means for the commit that it came from. Pure. */

import { findCondition } from '../../../../resources/common/conditions.ts';
import type { Bundle } from '../../../fleet/index.ts';
import type { Delay } from './delivery.ts';

/**
 * Returns undefined once the roll-out is complete and at least one site is ready. Offline sites are
 * not waited for.
 */
export function whyNotRolledOut(name: string, bundle: Bundle | undefined): Delay | undefined {
  const delay = (reason: string, text: string, remedy: string): Delay => ({
    reason,
    message: `Bundle ${name}: ${text}`,
    remedy,
  });
  const look = `run: skein fleet status bundle/${name}`;
  const status = bundle?.status;
  const healthy = bundle && findCondition(bundle, 'Healthy');
  if (!status || !healthy)
    return delay(
      'NotSeen',
      'no hub has processed the Bundle yet, and this cluster may not be a hub',
      '"skein fleet token" makes this cluster a hub',
    );
  if (status.observedGeneration !== bundle.metadata.generation)
    return delay('NotSeen', 'the hub has not seen the change yet', look);
  const { phase, failure, revision, sites } = status;
  const { reason, message } = healthy;
  if (phase === 'Undone') {
    const text = `${failure?.replace(/\.$/, '')}. The sites return to ${revision}`;
    return { ...delay(phase, text, 'revert the commit, or push a corrected one'), isFinal: true };
  }
  if (healthy.status === 'False' || reason === 'NoSites') {
    // The Bundle's message ends with its remedy, if it has one.
    const [, problem = message, remedy = look] = /^(.*); (.*)$/s.exec(message) ?? [];
    return { ...delay(reason, problem, remedy), isFinal: true };
  }
  if (phase === 'Complete' && !sites?.updating && sites?.ready) return undefined;
  const progress = `${status.progress} sites are ready. ${message}`;
  return { ...delay('RollingOut', progress, look), isExpected: true };
}
