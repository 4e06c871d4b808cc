/** The rule for stand-ins as controllers apply it, and the mark of a pod that moves to another node. */

import type { ReconcilerWatch } from '../../../src/client/reconciler.ts';
import type { Client } from '../../../src/client/types.ts';
import type { Pod } from '../../common/kinds.ts';
import { type StandInWorld, whyNoStandIn } from '../../common/stand-ins.ts';

/** Names the node for which a pod is leaving. The ReplicaSet gives such a pod a stand-in. */
export const MOVING_TO = 'skein.io/moving-to';

/** The caches of volumes, which must be synced before `mayHaveStandIn` is asked. They queue nothing. */
export const VOLUME_CACHES: readonly ReconcilerWatch[] = [
  { kind: 'PersistentVolumeClaim', keys: () => [], filter: () => false, since: 'now' },
  { kind: 'PersistentVolume', keys: () => [], filter: () => false, since: 'now' },
];

/** `isOn` is the setting `--stand-ins`. */
export function mayHaveStandIn(client: Pick<Client, 'informer'>, pod: Pod, isOn: boolean): boolean {
  return whyNoStandIn(pod, standInWorld(client, isOn)) === undefined;
}

/** The objects that `whyNoStandIn` reads, from the client's informers. */
export function standInWorld(client: Pick<Client, 'informer'>, isOn: boolean): StandInWorld {
  return {
    isOn,
    replicaSet: (namespace, name) => client.informer('ReplicaSet').get({ namespace, name }),
    deployment: (namespace, name) => client.informer('Deployment').get({ namespace, name }),
    claim: (namespace, name) => client.informer('PersistentVolumeClaim').get({ namespace, name }),
    volume: (name) => client.informer('PersistentVolume').get({ name }),
  };
}

export function isMoving({ metadata }: Pod): boolean {
  return metadata.annotations?.[MOVING_TO] !== undefined;
}
