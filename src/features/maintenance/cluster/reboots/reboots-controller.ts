/** The controller of RebootPolicies, which loads its code with the first of them. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import { REBOOT_ANNOTATION, rebootNoteOf } from '../../../../../agents/common/node-maintenance.ts';
import type { Trigger } from '../../../../../agents/common/until-any.ts';
import { anyOf, onFirstUse } from '../../../../extension/first-use.ts';
import type { RebootPorts } from './facts.ts';

const FIRST_USE: readonly Trigger[] = [
  ...anyOf('rebootpolicies.skein.io'),
  // The last leader may have left the cordon of a policy that was deleted.
  {
    kind: 'Node',
    prefilter: [REBOOT_ANNOTATION],
    holds: ({ object }) => rebootNoteOf(object) !== undefined,
  },
];

/** Creates the controller. */
export function createRebootsController(
  deps: ControllerDeps,
  loadPorts: (term: number) => Promise<RebootPorts>,
): Controller {
  const run = onFirstUse(FIRST_USE, async (context) => {
    const { runReboots } = await import('./reconcile-reboots.ts');
    await runReboots(context, await loadPorts(context.term));
  });
  return controller(deps, { name: 'reboots', component: 'reboot-controller' }, run);
}
