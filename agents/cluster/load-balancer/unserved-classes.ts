/** Warns of Services whose `loadBalancerClass` no controller serves. */

import { parseKey } from '../../../src/client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import { ingressIps } from '../../common/load-balancers.ts';
import type { ControllerContext } from '../common/controller.ts';

/** The time that the class's controller gets to assign an address. */
const GRACE_MS = 10_000;
/** Events are kept for an hour. */
const REPEAT_MS = 50 * 60_000;

/** Runs until the context's signal fires. */
export function reportUnservedClasses(context: ControllerContext): Promise<void> {
  const { client, clock, events } = context;
  return runReconciler({
    ...context,
    name: 'load-balancer-classes',
    concurrency: 1,
    watches: [{ kind: 'Service', keys: OWN_KEY, prefilter: ['loadBalancerClass'] }],
    async reconcile(key) {
      const service = client.informer('Service').get(parseKey(key));
      const name = service?.spec.loadBalancerClass;
      if (!service || name === undefined || ingressIps(service).length > 0) return { kind: 'done' };
      const { metadata } = service;
      const leftMs = Date.parse(metadata.creationTimestamp ?? '') + GRACE_MS - clock.nowMs();
      if (leftMs > 0) return { kind: 'again', afterMs: Math.min(leftMs, GRACE_MS) };
      const message = `No controller has given an address for the loadBalancerClass ${name}. Install that load balancer, or create the Service again without the field: the built-in one then serves it.`;
      const subject = { apiVersion: 'v1', kind: 'Service', metadata };
      events.event(subject, 'Warning', 'NoLoadBalancer', message);
      return { kind: 'again', afterMs: REPEAT_MS };
    },
  }).stopped;
}
