/**
 * Installs the snapshot CRDs and the VolumeSnapshotClass `replicated` once the cluster uses
 * replicated volumes. Before that, the CRDs would only conflict with Helm charts that bring their
 * own.
 */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import {
  type PreinstallOptions,
  preinstall,
  storedApiVersion,
} from '../../../../../agents/cluster/common/preinstall.ts';
import { API_SERVER } from '../../../../../agents/common/identity.ts';
import type { PersistentVolumeClaim } from '../../../../../agents/common/kinds.ts';
import { type Trigger, untilAny } from '../../../../../agents/common/until-any.ts';
import { createUnlessPresent } from '../../../../../agents/common/writes.ts';
import type { Client } from '../../../../client/types.ts';
import { anyOf } from '../../../../extension/first-use.ts';
import { isEstablished } from '../../../../resources/apiextensions/names.ts';
import { PREINSTALLED_LABEL } from '../../../../resources/apiextensions/preinstalled.ts';
import { storageClassOf } from '../../../../resources/core/volumes/storage.ts';
import type { KindLoaders } from '../../../../resources/declared/kind.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import {
  DEFAULT_SNAPSHOT_CLASS,
  SNAPSHOT_CLASSES,
  SNAPSHOT_CONTENTS,
  SNAPSHOTS,
  type VolumeSnapshotClass,
} from '../../kinds/snapshot.ts';

/** Counts the released changes of kinds/snapshot-definitions.ts. */
export const REVISION = 2;

const NAME = 'snapshot-definitions';
/** The name of the VolumeSnapshotClass, and also of the built-in StorageClass. */
const CLASS_NAME = 'replicated';

const load = () => import('../../kinds/snapshot-definitions.ts');
const KINDS: KindLoaders = {
  [SNAPSHOT_CLASSES]: async () => (await load()).CLASS_KIND,
  [SNAPSHOT_CONTENTS]: async () => (await load()).CONTENT_KIND,
  [SNAPSHOTS]: async () => (await load()).SNAPSHOT_KIND,
};

/** Creates the controller. */
export function createSnapshotDefinitionsController(
  deps: ControllerDeps,
  options: PreinstallOptions,
): Controller {
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, async (context) => {
    const { client, signal } = context;
    await client.informer('StorageClass').whenSynced(signal);
    await untilAny(client, firstUse(client), signal);
    if (signal.aborted) return;
    await preinstall(context, {
      ...options,
      name: NAME,
      revision: REVISION,
      kinds: KINDS,
      object: {
        kind: SNAPSHOT_CLASSES,
        name: CLASS_NAME,
        ensure: () => ensureClass(client),
      },
    });
  });
}

/**
 * What counts as using replicated volumes: a ReplicatedVolume, a user's own StorageClass with this
 * driver, or a claim of the built-in class, even if the claim has no pod.
 */
function firstUse(client: Client): Trigger[] {
  const isOurs = (name: string) =>
    client.informer('StorageClass').get({ name })?.provisioner === REPLICATED_DRIVER;
  return [
    ...anyOf(REPLICATED_VOLUMES),
    { kind: 'StorageClass', holds: ({ key: { name } }) => name !== CLASS_NAME && isOurs(name) },
    {
      kind: 'PersistentVolumeClaim',
      prefilter: [CLASS_NAME],
      holds: ({ object }) => isOurs(storageClassOf(object as PersistentVolumeClaim) ?? ''),
    },
  ];
}

async function ensureClass(client: Client): Promise<void> {
  const outline = client.definitionOutlines().get({ name: SNAPSHOT_CLASSES });
  if (!outline || !isEstablished(outline) || outline.metadata.deletionTimestamp) return;
  if (client.informer(SNAPSHOT_CLASSES).get({ name: CLASS_NAME })) return;
  const snapshotClass: VolumeSnapshotClass = {
    apiVersion: storedApiVersion(client, SNAPSHOT_CLASSES),
    kind: 'VolumeSnapshotClass',
    metadata: {
      name: CLASS_NAME,
      labels: { [PREINSTALLED_LABEL]: String(REVISION) },
      annotations: { [DEFAULT_SNAPSHOT_CLASS]: 'true' },
    },
    driver: REPLICATED_DRIVER,
    deletionPolicy: 'Delete',
  };
  await createUnlessPresent(client, SNAPSHOT_CLASSES, snapshotClass);
}
