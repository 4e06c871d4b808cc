/**
 * The controller of replicated volumes. Its code is loaded when the first volume or claim appears.
 */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import type { PersistentVolume } from '../../../../../agents/common/kinds.ts';
import { type Trigger, untilAny } from '../../../../../agents/common/until-any.ts';
import { anyOf } from '../../../../extension/first-use.ts';
import { STORAGE_PROVISIONER } from '../../../../resources/core/volumes/storage.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
} from '../../../../resources/storage/replicated/replicated-volume.ts';

export type ReplicatedVolumesOptions = {
  readonly clusterId: string;
  /** The tolerationSeconds that admission gives a pod without its own. Default 300. */
  readonly defaultTolerationSeconds?: number;
  /** True from INTEGRITY_LEVEL on. Default: volumes get no generations and no scrubs. */
  readonly hasIntegrityLevel?: () => boolean;
  /** True if this process has had a link to the node since its start. Default: to none. */
  readonly hasHadLink?: (node: string) => boolean;
  /** True while the leader has no current report of the node. Default: never. */
  readonly isSuspect?: (node: string) => boolean;
};

const NAMES = {
  name: 'replicated-volumes',
  component: REPLICATED_DRIVER,
  account: 'replicated-volume-controller',
};

const FIRST_USE: readonly Trigger[] = [
  ...anyOf(REPLICATED_VOLUMES),
  {
    kind: 'PersistentVolumeClaim',
    prefilter: [REPLICATED_DRIVER],
    holds: ({ object }) => object.metadata.annotations?.[STORAGE_PROVISIONER] === REPLICATED_DRIVER,
  },
  {
    kind: 'PersistentVolume',
    prefilter: [REPLICATED_DRIVER],
    holds: ({ object }) => (object as PersistentVolume).spec.csi?.driver === REPLICATED_DRIVER,
  },
];

/** Creates the controller. */
export function createReplicatedVolumesController(
  deps: ControllerDeps,
  { defaultTolerationSeconds = 300, ...options }: ReplicatedVolumesOptions,
): Controller {
  return controller(deps, NAMES, async (context) => {
    const startedMs = context.clock.monotonicMs();
    await untilAny(context.client, FIRST_USE, context.signal);
    if (context.signal.aborted) return;
    const { reconcileVolumes } = await import('./reconcile-volumes.ts');
    await reconcileVolumes({ ...context, ...options, defaultTolerationSeconds, startedMs });
  });
}
