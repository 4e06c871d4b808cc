/** Injects HTTPChaos. */

import type { HttpCounter } from '../../faults/http/http-fault.ts';
import { httpPlan } from '../../faults/http/http-plan.ts';
import { chaosDurationMs } from '../../kinds/duration.ts';
import type { HttpChaosSpec } from '../../kinds/schemas/pod-faults.ts';
import { withProxies } from './with-proxies.ts';

const COUNTERS: readonly HttpCounter[] = ['requestsAborted', 'requestsDelayed', 'requestsChanged'];

export const httpChaos = withProxies(COUNTERS, ({ lease, spec }, pod) => {
  const { delay = '0', ...fault } = spec.fault as HttpChaosSpec;
  return httpPlan(lease, pod, { ...fault, delayMs: chaosDurationMs(delay) ?? 0 });
});
