/** The controller of RebootPolicies, which loads its code with the first of them. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import { REBOOT_ANNOTATION, rebootNoteOf } from '../../../../../agents/common/node-maintenance.ts';
import { type Trigger, untilAny } from '../../../../../agents/common/until-any.ts';
import type { KindName } from '../../../../client/types.ts';
import { REBOOT_POLICIES } from '../../kinds/reboots/reboot-policy.ts';
import type { RebootPorts } from './facts.ts';

const FIRST_USE: readonly Trigger[] = [
  { kind: REBOOT_POLICIES as KindName, holds: () => true },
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
  return controller(deps, { name: 'reboots', component: 'reboot-controller' }, async (context) => {
    await untilAny(context.client, FIRST_USE, context.signal);
    if (context.signal.aborted) return;
    const { runReboots } = await import('./reconcile-reboots.ts');
    await runReboots(context, await loadPorts(context.term));
  });
}
