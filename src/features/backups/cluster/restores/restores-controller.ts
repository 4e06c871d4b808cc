/** The controller of Restores, which loads its code with the first of them. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import { isHeld } from '../../../../../agents/cluster/common/volume-hold.ts';
import type { Trigger } from '../../../../../agents/common/until-any.ts';
import { anyOf, onFirstUse } from '../../../../extension/first-use.ts';
import { REPLICATED_VOLUMES } from '../../../../resources/storage/replicated/replicated-volume.ts';
import type { Restorers } from '../../protocol/restore-orders.ts';

/** A hold outlives its Restore if that was deleted between two leaders. */
const FIRST_USE: readonly Trigger[] = [
  ...anyOf('restores.skein.io'),
  { kind: REPLICATED_VOLUMES, holds: ({ object }) => isHeld(object, 'restore') },
];

/** Creates the controller. */
export function createRestoresController(deps: ControllerDeps, nodes: Restorers): Controller {
  const run = onFirstUse(FIRST_USE, async (context) =>
    (await import('./run-restores.ts')).runRestores(context, nodes),
  );
  return controller(deps, { name: 'restores', component: 'restore-controller' }, run);
}
