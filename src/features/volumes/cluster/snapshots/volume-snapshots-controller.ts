/** The controller of snapshots. Its code is loaded when the first snapshot or content appears. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import { anyOf, onFirstUse } from '../../../../extension/first-use.ts';
import { SNAPSHOT_CONTENTS, SNAPSHOTS } from '../../kinds/snapshot.ts';

/** Creates the controller. */
export function createVolumeSnapshotsController(deps: ControllerDeps): Controller {
  const names = { name: 'volume-snapshots', component: 'replicated-snapshot-controller' };
  const run = onFirstUse(anyOf(SNAPSHOTS, SNAPSHOT_CONTENTS), async (context) =>
    (await import('./run-snapshots.ts')).runSnapshots(context),
  );
  return controller(deps, names, run);
}
