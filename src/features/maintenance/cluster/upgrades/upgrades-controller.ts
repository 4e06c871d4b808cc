/** The controller of Upgrades. Its code is loaded once there is an Upgrade with work left. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import { UPGRADING_ANNOTATION } from '../../../../../agents/common/node-maintenance.ts';
import type { Trigger } from '../../../../../agents/common/until-any.ts';
import { onFirstUse } from '../../../../extension/first-use.ts';
import { hasEnded } from '../../kinds/phases.ts';
import type { Upgrade } from '../../kinds/upgrade.ts';
import type { UpgradePorts } from './ports.ts';

const FIRST_USE: readonly Trigger[] = [
  {
    kind: 'upgrades.skein.io',
    holds: ({ object }) =>
      !hasEnded(object as Upgrade) || Boolean(object.metadata.finalizers?.length),
  },
  {
    kind: 'Node',
    prefilter: [UPGRADING_ANNOTATION],
    holds: ({ object }) => object.metadata.annotations?.[UPGRADING_ANNOTATION] !== undefined,
  },
];

/** Creates the controller. */
export function createUpgradesController(
  deps: ControllerDeps,
  loadPorts: (term: number) => Promise<UpgradePorts>,
): Controller {
  const run = onFirstUse(FIRST_USE, async (context) => {
    const { reconcileUpgrades } = await import('./reconcile-upgrades.ts');
    await reconcileUpgrades({ ...context, ports: await loadPorts(context.term) });
  });
  return controller(deps, { name: 'upgrades', component: 'upgrade-controller' }, run);
}
