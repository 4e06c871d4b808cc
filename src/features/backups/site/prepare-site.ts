/**
 * Adapts the saved state of a lost site to new machines that have none of its data. The site's own
 * volumes are deleted, its claims are blocked from being mounted, and its BackupSchedules are
 * suspended. A Restore is added that refills the claims and resumes the schedules. Pure.
 */

import { SkeinError } from '../../../lib/errors.ts';
import { isScaledAway, nodeOfLocalVolume } from '../../../resources/core/volumes/storage.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
  StorageClass,
} from '../../../resources/generated/kinds.ts';
import { REPLICATED_DRIVER } from '../../../resources/storage/replicated/replicated-volume.ts';
import { awaitedRestore, RESTORING } from '../../../resources/storage/restored-claims.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { REPLICATED_VOLUMES_PREFIX } from '../../../store/keys.ts';
import type { StoreState } from '../../../store/state.ts';
import type { Operation } from '../../../store/types.ts';
import type { BackupSchedule } from '../kinds/backup-schedule.ts';
import { renewedClaim } from '../kinds/renewed-claim.ts';
import { type Restore, type RestoreStatus, SITE_RESTORE } from '../kinds/restore.ts';
import type { Credentials } from '../restic/access.ts';
import type { RunIndex } from '../restic/layout.ts';

/** The fields of a VolumeSnapshotContent that are read here. */
type SnapshotContent = KubeObject & {
  readonly spec: {
    readonly driver: string;
    readonly volumeSnapshotRef: { readonly namespace?: string; readonly name?: string };
  };
};

export type SiteChoices = {
  readonly url: string;
  readonly credentials: Credentials;
  /** Volumes are placed once so many nodes are Ready. Default 1. */
  readonly nodes?: number | undefined;
  /** Maps former StorageClass names to new ones. Default: claims keep their classes. */
  readonly storageClasses?: Readonly<Record<string, string>> | undefined;
  /** If true, the BackupSchedules stay suspended after the restore. Default false. */
  readonly keepSuspended?: boolean | undefined;
};

export type SiteFacts = SiteChoices & {
  readonly index: RunIndex;
  readonly run: NonNullable<RestoreStatus['run']>;
  readonly nodeName: string;
  readonly now: string;
  readonly newUid: () => string;
};

/** Claims are named `<namespace>/<name>`. */
export type SiteVolumes = {
  readonly restored: string[];
  /** The claims in `restored` that have a replicated class, and so need two nodes. */
  readonly replicated: string[];
  /** Claims for which the run has no data. They stay blocked. */
  readonly missing: string[];
  /** Claims on external storage, such as NFS or another CSI driver. They are left unchanged. */
  readonly external: string[];
  /** What no backup contains: retained volumes without a claim, and VolumeSnapshots. */
  readonly lost: string[];
};

type Prepared = { readonly operations: Operation[]; readonly volumes: SiteVolumes };
type State = Pick<StoreState, 'view'>;
type Named = Pick<KubeObject, 'metadata'>;

const PREFIX = {
  claims: '/core/persistentvolumeclaims/',
  volumes: '/core/persistentvolumes/',
  secrets: '/core/secrets/',
  replicated: REPLICATED_VOLUMES_PREFIX,
  classes: '/storage.k8s.io/storageclasses/',
  snapshots: '/snapshot.storage.k8s.io/volumesnapshots/',
  contents: '/snapshot.storage.k8s.io/volumesnapshotcontents/',
  schedules: '/skein.io/backupschedules/',
  manifests: '/skein.io/manifests/',
  restores: '/skein.io/restores/',
};
const SECRET = { namespace: 'kube-system', name: 'skein-restore-site' };
const BEFORE_REVISION = '"resourceVersion":"';

/** Throws config-invalid if `storageClasses` names a class that the state lacks. */
export function prepareSite(state: State, facts: SiteFacts): Prepared {
  const schedules = all<BackupSchedule>(state, PREFIX.schedules);
  const restore = restoreOf(facts, schedules);
  const claims = prepareClaims(state, restore, facts);
  const own = all<PersistentVolume>(state, PREFIX.volumes).filter(isOwnVolume);
  const contents = all<SnapshotContent>(state, PREFIX.contents).filter(
    ({ spec }) => spec.driver === REPLICATED_DRIVER,
  );
  const snapshots = contents.map(({ spec }) => ({
    metadata: { name: '', ...spec.volumeSnapshotRef },
  }));
  const retained = own.filter(
    ({ spec, status }) =>
      status?.phase !== 'Bound' && spec.persistentVolumeReclaimPolicy === 'Retain',
  );
  const lost = [
    ...retained.map(({ metadata }) => `volume ${metadata.name}`),
    ...snapshots.map((one) => `snapshot ${nameOf(one)}`),
  ];
  const operations = [
    ...claims.operations,
    ...own.map((one) => remove(PREFIX.volumes, one)),
    ...contents.map((one) => remove(PREFIX.contents, one)),
    ...snapshots.map((one) => remove(PREFIX.snapshots, one)),
    ...all<Named>(state, PREFIX.replicated).map((one) => remove(PREFIX.replicated, one)),
    // Drop the records of applied manifest files. A new machine may have an older copy of a file,
    // and with the record, applying that copy would prune the objects that were added since.
    ...all<Named>(state, PREFIX.manifests).map((one) => remove(PREFIX.manifests, one)),
    ...schedules.map((one) => put(PREFIX.schedules, suspended(one, facts))),
    put(PREFIX.restores, restore),
    put(PREFIX.secrets, secretOf(restore, facts)),
  ];
  return { operations, volumes: { ...claims.volumes, lost } };
}

function prepareClaims(state: State, restore: Restore, facts: SiteFacts): Prepared {
  const byName = <T extends Named>(prefix: string) =>
    new Map(all<T>(state, prefix).map((one) => [one.metadata.name, one]));
  const persistent = byName<PersistentVolume>(PREFIX.volumes);
  const classes = byName<StorageClass>(PREFIX.classes);
  checkClasses(facts, [...classes.keys()]);
  const saved = new Set(facts.index.volumes.map(({ namespace, claim }) => `${namespace}/${claim}`));
  const operations: Operation[] = [];
  const volumes: SiteVolumes = {
    restored: [],
    replicated: [],
    missing: [],
    external: [],
    lost: [],
  };
  for (const claim of all<PersistentVolumeClaim>(state, PREFIX.claims).map(takenBack)) {
    const { metadata } = claim;
    const name = nameOf(claim);
    const volume = persistent.get(claim.spec.volumeName ?? '');
    if (volume && !isOwnVolume(volume)) {
      const wasOnMachine = volume.spec.hostPath ?? volume.spec.local;
      volumes[wasOnMachine ? 'missing' : 'external'].push(name);
      const annotations = { ...metadata.annotations, [RESTORING]: SITE_RESTORE };
      const blocked = { ...claim, metadata: { ...metadata, annotations } };
      if (wasOnMachine) operations.push(put(PREFIX.claims, blocked));
    } else if (metadata.ownerReferences?.some(({ kind }) => kind === 'Pod')) {
      operations.push(remove(PREFIX.claims, claim));
    } else if (volume || saved.has(name) || awaitedRestore(claim)) {
      // Cancel a pending deletion. Only its pod kept such a claim alive; it would now disappear,
      // and its StatefulSet would start with a new, empty claim.
      const { deletionTimestamp: _, deletionGracePeriodSeconds: _grace, ...alive } = metadata;
      // Assign a new uid, because the volume is named after it. If a machine still has the old
      // volume, the restore must not empty that volume.
      const next = renewedClaim({ ...claim, metadata: { ...alive, uid: facts.newUid() } }, restore);
      operations.push(put(PREFIX.claims, next));
      volumes[saved.has(name) ? 'restored' : 'missing'].push(name);
      const provisioner = classes.get(next.spec.storageClassName ?? '')?.provisioner;
      if (saved.has(name) && provisioner === REPLICATED_DRIVER) volumes.replicated.push(name);
    }
  }
  return { operations, volumes };
}

/**
 * A claim that a scale-down has handed to its pod, without that owner. The pod is not restored, so
 * the garbage collector would delete the claim while it is being filled.
 */
function takenBack(claim: PersistentVolumeClaim): PersistentVolumeClaim {
  if (!isScaledAway(claim)) return claim;
  const { ownerReferences = [], ...metadata } = claim.metadata;
  const others = ownerReferences.filter(({ kind }) => kind !== 'Pod');
  return {
    ...claim,
    metadata: { ...metadata, ...(others.length > 0 && { ownerReferences: others }) },
  };
}

function checkClasses({ storageClasses = {} }: SiteChoices, known: readonly string[]): void {
  const unknown = Object.entries(storageClasses)
    .flat()
    .find((name) => !known.includes(name));
  if (unknown === undefined) return;
  const text = `the backup has no StorageClass ${unknown}, only ${known.join(', ')}`;
  throw new SkeinError('config-invalid', text);
}

function restoreOf(facts: SiteFacts, schedules: readonly BackupSchedule[]): Restore {
  const { url, run, nodes = 1, storageClasses, keepSuspended, nodeName, now, newUid } = facts;
  const resumed = schedules.filter(({ spec }) => !spec.suspend && !keepSuspended);
  return {
    apiVersion: 'skein.io/v1',
    kind: 'Restore',
    metadata: { name: SITE_RESTORE, uid: newUid(), creationTimestamp: now, generation: 1 },
    spec: {
      repository: { url, secretRef: SECRET, ...(url.startsWith('/') && { node: nodeName }) },
      storageClasses,
      site: { nodes, resumeSchedules: resumed.map(({ metadata }) => metadata.name) },
    },
    status: { run },
  };
}

/**
 * The Secret for the Restore, with the credentials given on the command line. Those in the backup
 * may be outdated, or belong to another copy of the repository.
 */
function secretOf(restore: Restore, { credentials, now, newUid }: SiteFacts) {
  const { name, uid = '' } = restore.metadata;
  const ownerReferences = [{ apiVersion: 'skein.io/v1', kind: 'Restore', name, uid }];
  const data = Object.entries(credentials).map(([key, text]) => [
    key,
    Buffer.from(text).toString('base64'),
  ]);
  return {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { ...SECRET, uid: newUid(), creationTimestamp: now, ownerReferences },
    type: 'Opaque',
    data: Object.fromEntries(data),
  };
}

/**
 * Suspends a schedule. Its `repository.node` is gone, so this node takes over that role if the site
 * is being restored from the same repository.
 */
function suspended(schedule: BackupSchedule, { url, nodeName }: SiteFacts): BackupSchedule {
  const former = schedule.spec.repository;
  const repository = former.node && former.url === url ? { ...former, node: nodeName } : former;
  return { ...schedule, spec: { ...schedule.spec, repository, suspend: true } };
}

const isOwnVolume = (volume: PersistentVolume): boolean =>
  volume.spec.csi?.driver === REPLICATED_DRIVER || nodeOfLocalVolume(volume) !== undefined;

const nameOf = ({ metadata }: Named): string => `${metadata.namespace ?? ''}/${metadata.name}`;

function all<T>(state: State, prefix: string): T[] {
  return Array.from(state.view(prefix).values(), ({ object }) => object as T);
}

function remove(prefix: string, object: Named): Operation {
  return { op: 'delete', key: prefix + nameOf(object) };
}

/**
 * Builds the store operation that writes `object`, with its fields in the order that the API uses.
 */
function put(prefix: string, object: KubeObject): Operation {
  const {
    kind,
    apiVersion,
    metadata: { resourceVersion: _, ...others },
    ...rest
  } = object;
  const metadata = { resourceVersion: '', ...others };
  const value = Buffer.from(JSON.stringify({ kind, apiVersion, metadata, ...rest }));
  const revisionOffset = value.indexOf(BEFORE_REVISION) + BEFORE_REVISION.length;
  return { op: 'put', key: prefix + nameOf(object), value, revisionOffset };
}
