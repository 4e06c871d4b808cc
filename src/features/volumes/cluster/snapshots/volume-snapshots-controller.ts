/** The controller of snapshots, which loads its code with the first of them. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import {
  SNAPSHOT_CONTENTS,
  SNAPSHOTS,
} from '../../../../../agents/cluster/common/snapshot-source.ts';
import { untilAny } from '../../../../../agents/common/until-any.ts';

const FIRST_USE = [SNAPSHOTS, SNAPSHOT_CONTENTS].map((kind) => ({ kind, holds: () => true }));

/** Creates the controller. */
export function createVolumeSnapshotsController(deps: ControllerDeps): Controller {
  const names = { name: 'volume-snapshots', component: 'replicated-snapshot-controller' };
  return controller(deps, names, async (context) => {
    const { client, signal } = context;
    await untilAny(client, FIRST_USE, signal);
    if (signal.aborted) return;
    const { runSnapshots } = await import('./run-snapshots.ts');
    await runSnapshots(context);
  });
}
