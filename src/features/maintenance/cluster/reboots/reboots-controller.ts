/** The controller of RebootPolicies. Its code is loaded when the first policy appears. */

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
  // Also start without a policy: the previous leader may have left a node cordoned for a policy
  // that has since been deleted.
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
