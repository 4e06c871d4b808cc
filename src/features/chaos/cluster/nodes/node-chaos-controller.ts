/** The part of the chaos controller for NodeChaos: its experiments, and the drains among them. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import type { Targeting } from '../common/targeting.ts';
import { runExperiments } from '../experiments/experiments-controller.ts';
import { runDrains } from './drains.ts';
import { nodeTargeting } from './node-targeting.ts';
import type { NodeChaosPorts } from './ports.ts';

/**
 * Runs until the context's signal fires. Without `ports` it runs no experiments, and only ends
 * drains.
 */
export async function runNodeChaos(
  context: ControllerContext,
  ports: NodeChaosPorts | undefined,
): Promise<void> {
  // Admission has checked that objects of the kind have its spec.
  const experiments = ports && runExperiments(context, nodeTargeting(ports) as Targeting);
  await Promise.all([experiments, runDrains(context)]);
}
