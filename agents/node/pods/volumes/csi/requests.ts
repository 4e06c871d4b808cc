/** The paths and request fields for a pod's use of a CSI volume, as a kubelet has them. Pure. */

import { hash } from 'node:crypto';
import { join } from 'node:path';
import type { MessageInitShape } from '@bufbuild/protobuf';
import { invariant } from '../../../../../src/lib/invariant.ts';
import type {
  CSIDriver,
  CSIPersistentVolumeSource,
  PersistentVolume,
  Pod,
} from '../../../../common/kinds.ts';
import { uidOf } from '../../common/pod-spec.ts';
import {
  VolumeCapability_AccessMode_Mode as MODE,
  type VolumeCapabilitySchema,
} from '../../plugins/generated/csi.generated.ts';
import type { FsGroup } from '../file-work.ts';
import type { Driver } from './drivers.ts';
import type { CsiUse } from './types.ts';

/** A `CsiUse` in one form for both kinds of volume. */
export type CsiMount = {
  readonly pod: Pod;
  /** The name of the PersistentVolume, or of the inline volume. */
  readonly name: string;
  readonly source: CSIPersistentVolumeSource;
  readonly persistent: PersistentVolume | undefined;
  readonly isBlock: boolean;
  readonly readOnly: boolean;
  readonly stagingPath: string;
  readonly targetPath: string;
};

type Abilities = Pick<Driver, 'can'>;

/** Resolves a use to its source and its paths below `kubeletDir`. */
export function mountOf(use: CsiUse, kubeletDir: string): CsiMount {
  const { pod } = use;
  const persistent = 'persistent' in use ? use.persistent : undefined;
  const name = 'persistent' in use ? use.persistent.metadata.name : use.inline.name;
  const source = sourceOf(use);
  invariant(source !== undefined, 'a CSI volume has a csi source', { name });
  const isBlock = persistent?.spec.volumeMode === 'Block';
  const plugin = join(kubeletDir, 'plugins/kubernetes.io/csi');
  const paths = isBlock
    ? {
        stagingPath: join(plugin, 'volumeDevices/staging', name),
        targetPath: join(plugin, 'volumeDevices/publish', name, uidOf(pod)),
      }
    : {
        stagingPath: join(
          plugin,
          source.driver,
          hash('sha256', source.volumeHandle),
          'globalmount',
        ),
        targetPath: join(
          kubeletDir,
          'pods',
          uidOf(pod),
          'volumes/kubernetes.io~csi',
          name,
          'mount',
        ),
      };
  return {
    pod,
    name,
    source,
    persistent,
    isBlock,
    readOnly: use.readOnly || source.readOnly === true,
    ...paths,
  };
}

function sourceOf(use: CsiUse): CSIPersistentVolumeSource | undefined {
  if ('persistent' in use) return use.persistent.spec.csi;
  const {
    pod,
    inline: { name, csi },
  } = use;
  if (csi === undefined) return undefined;
  const secret = csi.nodePublishSecretRef;
  return {
    ...csi,
    volumeHandle: `csi-${hash('sha256', `${uidOf(pod)}${name}`)}`,
    nodePublishSecretRef: secret && { name: secret.name, namespace: pod.metadata.namespace },
  };
}

/** The value that CSIDriver.spec.volumeLifecycleModes must have. */
export function lifecycleModeOf({ persistent }: CsiMount): 'Persistent' | 'Ephemeral' {
  return persistent ? 'Persistent' : 'Ephemeral';
}

/**
 * Why the driver may not serve the volume, if so. A driver must opt in to inline volumes, because
 * any pod can ask for one.
 */
export function whyUnsupported(mount: CsiMount, object: CSIDriver | undefined): string | undefined {
  const mode = lifecycleModeOf(mount);
  const modes = object?.spec.volumeLifecycleModes ?? ['Persistent'];
  if (modes.includes(mode)) return undefined;
  const why = object ? `only supports ${JSON.stringify(modes)}` : 'no CSIDriver object';
  return `volume mode "${mode}" not supported by driver ${mount.source.driver} (${why})`;
}

/** The volume_capability of stage, publish and expand requests. */
export function capabilityOf(
  mount: CsiMount,
  driver: Abilities,
): MessageInitShape<typeof VolumeCapabilitySchema> {
  const { pod, source, persistent } = mount;
  const accessMode = { mode: accessModeOf(persistent?.spec.accessModes?.[0], driver) };
  if (mount.isBlock) return { accessMode, accessType: { case: 'block', value: {} } };
  const group = driver.can('VOLUME_MOUNT_GROUP') ? pod.spec.securityContext?.fsGroup : undefined;
  const value = {
    fsType: source.fsType ?? '',
    mountFlags: persistent?.spec.mountOptions ?? [],
    volumeMountGroup: String(group ?? ''),
  };
  return { accessMode, accessType: { case: 'mount', value } };
}

function accessModeOf(mode: string | undefined, driver: Abilities): MODE {
  if (mode === 'ReadWriteMany') return MODE.MULTI_NODE_MULTI_WRITER;
  if (mode === 'ReadOnlyMany') return MODE.MULTI_NODE_READER_ONLY;
  if (!driver.can('SINGLE_NODE_MULTI_WRITER')) return MODE.SINGLE_NODE_WRITER;
  return mode === 'ReadWriteOncePod'
    ? MODE.SINGLE_NODE_SINGLE_WRITER
    : MODE.SINGLE_NODE_MULTI_WRITER;
}

/**
 * The volume_context of NodePublishVolume, without tokens. The pod info comes last, so that
 * volumeAttributes cannot forge the pod's identity.
 */
export function volumeContextOf(
  { pod, source, persistent }: CsiMount,
  object: CSIDriver | undefined,
): Record<string, string> {
  if (!object?.spec.podInfoOnMount) return { ...source.volumeAttributes };
  return {
    ...source.volumeAttributes,
    'csi.storage.k8s.io/pod.name': pod.metadata.name,
    'csi.storage.k8s.io/pod.namespace': pod.metadata.namespace ?? '',
    'csi.storage.k8s.io/pod.uid': uidOf(pod),
    'csi.storage.k8s.io/serviceAccount.name': pod.spec.serviceAccountName ?? '',
    'csi.storage.k8s.io/ephemeral': String(persistent === undefined),
  };
}

/** The fsGroup that the node itself applies, by CSIDriver.spec.fsGroupPolicy. */
export function fsGroupOf(
  mount: CsiMount,
  object: CSIDriver | undefined,
  driver: Abilities,
): FsGroup | undefined {
  const { fsGroup: gid, fsGroupChangePolicy } = mount.pod.spec.securityContext ?? {};
  const policy = object?.spec.fsGroupPolicy;
  if (gid === undefined || mount.readOnly || mount.isBlock) return undefined;
  if (policy === 'None' || driver.can('VOLUME_MOUNT_GROUP')) return undefined;
  const modes = mount.persistent?.spec.accessModes ?? ['ReadWriteOnce'];
  const isDisk = mount.source.fsType && modes.some((mode) => mode.startsWith('ReadWriteOnce'));
  if (policy !== 'File' && !isDisk) return undefined;
  return { gid, policy: fsGroupChangePolicy === 'OnRootMismatch' ? 'OnRootMismatch' : 'Always' };
}
