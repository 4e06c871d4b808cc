/** The controller of Upgrades, which loads its code with the first that has work left. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import { UPGRADING_ANNOTATION } from '../../../../../agents/common/node-maintenance.ts';
import { type Trigger, untilAny } from '../../../../../agents/common/until-any.ts';
import type { KindName } from '../../../../client/types.ts';
import { hasEnded, UPGRADES, type Upgrade } from '../../kinds/upgrades/upgrade.ts';
import type { UpgradePorts } from './ports.ts';

const FIRST_USE: readonly Trigger[] = [
  {
    kind: UPGRADES as KindName,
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
  return controller(
    deps,
    { name: 'upgrades', component: 'upgrade-controller' },
    async (context) => {
      await untilAny(context.client, FIRST_USE, context.signal);
      if (context.signal.aborted) return;
      const { reconcileUpgrades } = await import('./reconcile-upgrades.ts');
      await reconcileUpgrades({ ...context, ports: await loadPorts(context.term) });
    },
  );
}
