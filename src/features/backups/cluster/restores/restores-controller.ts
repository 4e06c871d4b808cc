/** The restore controller. Its code is loaded once a Restore exists. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import type { Trigger } from '../../../../../agents/common/until-any.ts';
import { anyOf, onFirstUse } from '../../../../extension/first-use.ts';
import { isHeld } from '../../../../extension/volume-hold.ts';
import { REPLICATED_VOLUMES } from '../../../../resources/storage/replicated/replicated-volume.ts';
import type { Restorers } from '../../protocol/restore-orders.ts';

/**
 * The controller also starts if a volume is held for a restore. A Restore that is deleted during a
 * change of leader leaves its holds behind, and the controller has to release them.
 */
const FIRST_USE: readonly Trigger[] = [
  ...anyOf('restores.skein.io'),
  { kind: REPLICATED_VOLUMES, holds: ({ object }) => isHeld(object, 'restore') },
];

export function createRestoresController(deps: ControllerDeps, nodes: Restorers): Controller {
  const run = onFirstUse(FIRST_USE, async (context) =>
    (await import('./run-restores.ts')).runRestores(context, nodes),
  );
  return controller(deps, { name: 'restores', component: 'restore-controller' }, run);
}
