/** The controller of Restores, which loads its code with the first of them. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import { isHeld } from '../../../../../agents/cluster/common/volume-hold.ts';
import { type Trigger, untilAny } from '../../../../../agents/common/until-any.ts';
import type { KindName } from '../../../../client/types.ts';
import { REPLICATED_VOLUMES } from '../../../../resources/storage/replicated/replicated-volume.ts';
import { RESTORES } from '../../kinds/restore.ts';
import type { Restorers } from '../../protocol/restore-orders.ts';

/** A hold outlives its Restore if that was deleted between two leaders. */
const FIRST_USE: readonly Trigger[] = [
  { kind: RESTORES as KindName, holds: () => true },
  { kind: REPLICATED_VOLUMES as KindName, holds: ({ object }) => isHeld(object, 'restore') },
];

/** Creates the controller. */
export function createRestoresController(deps: ControllerDeps, nodes: Restorers): Controller {
  return controller(
    deps,
    { name: 'restores', component: 'restore-controller' },
    async (context) => {
      await untilAny(context.client, FIRST_USE, context.signal);
      if (context.signal.aborted) return;
      const { runRestores } = await import('./run-restores.ts');
      await runRestores(context, nodes);
    },
  );
}
