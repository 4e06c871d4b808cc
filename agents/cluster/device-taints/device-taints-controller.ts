/** Loads and starts the eviction code once the cluster has its first device taint. */

import { type Trigger, untilAny } from '../../common/until-any.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';

const TRIGGERS: readonly Trigger[] = [
  { kind: 'DeviceTaintRule', holds: () => true },
  { kind: 'ResourceSlice', prefilter: ['taints'], holds: () => true },
];

/** Creates the device taint eviction controller. */
export function createDeviceTaintsController(deps: ControllerDeps) {
  const names = { name: 'device-taints', component: 'device-taint-eviction-controller' };
  return controller(deps, names, async (context) => {
    await untilAny(context.client, TRIGGERS, context.signal);
    if (!context.signal.aborted) await (await import('./eviction.ts')).runEviction(context);
  });
}
