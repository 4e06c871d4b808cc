/**
 * Gives LoadBalancer Services their addresses. The reconciler's code is loaded when the first such
 * Service exists.
 */

import type { ClusterAddresses } from '../../../src/contracts/cluster-addresses.ts';
import { untilBalancerNeeded } from '../../common/load-balancers.ts';
import {
  type Controller,
  type ControllerContext,
  type ControllerDeps,
  controller,
} from '../common/controller.ts';
import { reportUnservedClasses } from './unserved-classes.ts';

export type LoadBalancerOptions = {
  /** The addresses and ports that are reserved for the cluster. Default: none. */
  readonly clusterAddresses?: () => ClusterAddresses;
};

/** Creates the load balancer controller. */
export function createLoadBalancerController(
  deps: ControllerDeps,
  options: LoadBalancerOptions = {},
): Controller {
  const { clusterAddresses = () => ({ nodes: [], ranges: [] }) } = options;
  const balanceOnceNeeded = async (context: ControllerContext): Promise<void> => {
    await untilBalancerNeeded(context.client, context.signal);
    if (context.signal.aborted) return;
    const { reconcileServices } = await import('./reconcile-services.ts');
    await reconcileServices(context, clusterAddresses);
  };
  return controller(
    deps,
    { name: 'load-balancer', component: 'service-controller' },
    async (context) => {
      await Promise.all([balanceOnceNeeded(context), reportUnservedClasses(context)]);
    },
  );
}
