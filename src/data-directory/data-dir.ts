/**
 * A node's data directory and its identity: the cluster and the keys that were generated or granted
 * at first start. Directories are 0700, files 0600.
 */

import { chmod, mkdir, readFile } from 'node:fs/promises';
import { ClusterKey } from '../encryption/cluster-key.ts';
import { type ClusterKeys, malformedRotationField } from '../encryption/key-set.ts';
import { hasCode, messageOf, SkeinError } from '../lib/errors.ts';
import { type FileLock, lockFile, shareLock } from '../lib/linux/file-lock.ts';
import { ifMissing } from '../lib/missing-files.ts';
import { writePrivateFile } from '../lib/private-file.ts';

/** Settings of the whole cluster. The ranges may gain a second family; `cidrsOf` splits them. */
export type ClusterSettings = {
  readonly clusterId: string;
  readonly clusterCidr: string;
  readonly serviceCidr: string;
};

/** The cluster's record of a member. */
export type MemberRecord = {
  readonly peer: string;
  readonly node: string;
  /** Multiaddrs of its mesh; hints only. */
  readonly addresses: readonly string[];
  /** Address of its API server, host and port. */
  readonly api: string;
  /**
   * The IP addresses of a dual-stack node, whose mesh may use only one family. Release 0.2.0
   * ignores this field.
   */
  readonly nodeAddresses?: readonly string[];
  /**
   * The member's newest start: its number, and the id of that process in the mesh (`incarnation`).
   */
  readonly start?: number;
  readonly incarnation?: string;
  /**
   * The memory that the node's process may use, which limits the store. Release 0.5.0 omits and
   * ignores this field.
   */
  readonly memoryMib?: number;
};

/** The cluster's record of a witness; `node` is its name. */
export type WitnessRecord = Omit<MemberRecord, 'api' | 'nodeAddresses' | 'memoryMib'> & {
  /** The multiaddr that `skein witness add` was given. The witness itself may not know it. */
  readonly invitedAt?: string;
};

/** The file `cluster.json` of a replica: its membership in a cluster. */
export type ClusterFile = ClusterSettings &
  ClusterKeys & {
    readonly role?: undefined;
    /**
     * Set on a replica that was promoted from a worker: the key that its local files were encrypted
     * with as a worker, and still are.
     */
    readonly localKey?: string;
    readonly node: string;
    readonly peer: string;
    /** The members to dial before the replicated state is available. */
    readonly members: readonly MemberRecord[];
    /** Default: none. */
    readonly witnesses?: readonly WitnessRecord[];
    /** Revision of the newest change in `members` and `witnesses`. Default 0. */
    readonly membersRevision?: number;
    /** True on the node that created the cluster. */
    readonly founder: boolean;
    /**
     * True once the node's log contains the cluster's state: from then on an empty log is a lost
     * log.
     */
    readonly settled: boolean;
    /** Number of the node's starts that reached a quorum; see `nextStart`. Default 0. */
    readonly starts?: number;
    /** True once the node was removed from the cluster: it cannot return with this identity. */
    readonly removed?: boolean;
    /**
     * The id of the new cluster, if `skein recover` on another member continued without this node.
     * The node cannot return with this identity.
     */
    readonly supersededBy?: string;
    /**
     * The directory of the log, relative to the data directory. Absent: `consensus`. A recovery
     * writes a new one next to the old.
     */
    readonly log?: string;
  };

/** The file `cluster.json` of a worker. It has none of the cluster's keys. */
export type WorkerFile = ClusterSettings &
  Pick<ClusterFile, 'node' | 'peer' | 'members' | 'removed' | 'supersededBy'> & {
    readonly role: 'worker';
    /**
     * The worker's API address (host and port) when it last connected to a replica. Release 0.4.0
     * ignores this field.
     */
    readonly api?: string;
    /**
     * The key that encrypts the worker's local files. Generated on this machine, in the format of a
     * cluster key.
     */
    readonly localKey: string;
  };

export type NodeFile = ClusterFile | WorkerFile;

export type DataPaths = {
  readonly root: string;
  readonly identity: string;
  readonly cluster: string;
  /** The members' last signed addresses. */
  readonly addresses: string;
  /** A worker's part of the store. */
  readonly copy: string;
  readonly pods: string;
  /** Default directory of static pods' manifests. */
  readonly manifests: string;
  /** Seccomp profiles of type Localhost. */
  readonly seccomp: string;
  /** Images being transferred between nodes. */
  readonly images: string;
  readonly network: string;
  /** Data of local persistent volumes, which outlive pods and restarts. */
  readonly volumes: string;
  /** The default folder of local snapshots, and the passphrase of the keys in them. */
  readonly snapshots: string;
  readonly snapshotPassphrase: string;
  readonly socket: string;
  /** Synced now and then to test the disk. It holds no data. */
  readonly diskProbe: string;
  readonly adminKubeconfig: string;
  /** Names the container runtime that the node has used. */
  readonly runtime: string;
  /** Records of changes outside the directory, for a reset. */
  readonly hostChanges: string;
  readonly mergedContexts: string;
  /** Outside the directory: the machine's record of its node. */
  readonly machine: string;
};

/** The entries of the data directory that `skein reset --keep-pods` keeps. */
export const KEPT_WITH_PODS: readonly string[] = [
  'pods',
  'images',
  'kubelet',
  'manifests',
  'network',
  'volumes',
  'snapshots',
  'snapshot-passphrase',
  'container-runtime',
  'host-changes.json',
  'merged-contexts.json',
];

/** Returns the paths in the data directory. */
export function dataPaths(root: string): DataPaths {
  return {
    root,
    identity: `${root}/identity.key`,
    cluster: `${root}/cluster.json`,
    addresses: `${root}/addresses`,
    copy: `${root}/worker-copy`,
    pods: `${root}/pods`,
    manifests: `${root}/manifests`,
    seccomp: `${root}/seccomp`,
    images: `${root}/images`,
    network: `${root}/network`,
    volumes: `${root}/volumes`,
    snapshots: `${root}/snapshots`,
    snapshotPassphrase: `${root}/snapshot-passphrase`,
    socket: `${root}/skein.sock`,
    diskProbe: `${root}/disk-probe`,
    adminKubeconfig: `${root}/admin.kubeconfig`,
    runtime: `${root}/container-runtime`,
    hostChanges: `${root}/host-changes.json`,
    mergedContexts: `${root}/merged-contexts.json`,
    machine: `${root.replace(/\/+$/, '')}-machine/node.json`,
  };
}

/** Returns the directory of the log and snapshots of the cluster in `file`. */
export function logDirectory({ root }: DataPaths, file: Pick<ClusterFile, 'log'>): string {
  return `${root}/${file.log ?? 'consensus'}`;
}

/**
 * Creates the data directory if needed, restricts it to its owner and locks it for this process.
 * Rejects with config-invalid when another process uses it, with disk-failed and the remedy when it
 * cannot be written.
 */
export async function takeDataDir(root: string): Promise<FileLock> {
  let outcome: Awaited<ReturnType<typeof lockFile>>;
  try {
    await makeDirectory(root);
    await chmod(root, 0o700);
    // Writes the pid, so that a full or read-only disk fails here and not halfway through the
    // start.
    outcome = await lockFile(`${root}/lock`);
  } catch (cause) {
    throw unusable(root, cause);
  }
  if (outcome.kind === 'locked') return outcome.lock;
  throw inUse(root, outcome.holder, 'stop it first, or give this one another --data-dir');
}

/**
 * Keeps a node from starting in the data directory while it is being read; writes nothing. Rejects
 * with config-invalid when a process uses it.
 */
export async function shareDataDir(root: string): Promise<FileLock> {
  const outcome = await shareLock(`${root}/lock`);
  if (outcome.kind === 'locked') return outcome.lock;
  const remedy = 'stop it first (its containers go on), or look at a copy of the directory';
  throw inUse(root, outcome.holder, remedy);
}

function inUse(root: string, holder: number | undefined, remedy: string): SkeinError {
  const who = holder === undefined ? 'another process' : `process ${holder}`;
  return new SkeinError('config-invalid', `${root} is in use: ${who} runs a node there; ${remedy}`);
}

async function makeDirectory(path: string): Promise<void> {
  const mode = 0o700;
  try {
    await mkdir(path, { recursive: true, mode });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    // On a read-only file system only the non-recursive form reports the actual error.
    await mkdir(path, { mode });
  }
}

const REMEDIES: Readonly<Record<string, string>> = {
  ENOSPC: 'the disk is full; free some space',
  EDQUOT: 'the disk quota is used up',
  EIO: 'the disk fails (dmesg says more); replace it and join this machine anew',
  EROFS: 'the file system is read-only; mount it for writing',
  EACCES: 'permission is denied; run as root',
  EPERM: 'permission is denied; run as root',
  ENOTDIR: 'a part of the path is a file',
  EEXIST: 'it is a file',
  ENOENT: 'it cannot be made there',
};

/**
 * Returns an error that describes why a directory cannot be written; other failures are returned
 * unchanged.
 */
export function unusable(root: string, failure: unknown): unknown {
  const cause = fileFailure(failure);
  const remedy = REMEDIES[cause?.code ?? ''];
  const elsewhere = cause?.path !== undefined && !`${cause.path}/`.startsWith(`${root}/`);
  if (cause === undefined || remedy === undefined || elsewhere) return failure;
  return new SkeinError(
    'disk-failed',
    `${root} cannot be written: ${remedy}, or choose another --data-dir (${cause.message})`,
    { cause: failure },
  );
}

/**
 * System calls whose failure points to the disk. Other calls have the same error codes, but need
 * other remedies.
 */
const FILE_CALLS =
  /^(open|write|writev|mkdir|rename|f?sync|fdatasync|ftruncate|f?chmod|unlink|rmdir)$/;

/** Finds the failed system call among the causes of a disk failure. */
function fileFailure(failure: unknown): NodeJS.ErrnoException | undefined {
  if (!(failure instanceof Error)) return undefined;
  const { syscall } = failure as NodeJS.ErrnoException;
  if (syscall !== undefined) return FILE_CALLS.test(syscall) ? failure : undefined;
  return hasCode(failure, 'disk-failed') ? fileFailure(failure.cause) : undefined;
}

/**
 * Reads this node's membership; undefined before it has one. Throws data-damaged with the remedy.
 */
export async function readNodeFile(path: string): Promise<NodeFile | undefined> {
  const content = await readFile(path, 'utf8').catch(ifMissing(undefined));
  if (content === undefined) return undefined;
  try {
    return validateNodeFile(JSON.parse(content));
  } catch (cause) {
    throw new SkeinError(
      'data-damaged',
      `${path} cannot be read (${messageOf(cause)}); put it back, or run skein reset --yes --keep-pods, which keeps the volumes, and join again`,
      { cause },
    );
  }
}

/** As `readNodeFile`, for work that needs the store or the keys. Throws config-invalid on a worker. */
export async function readClusterFile(path: string): Promise<ClusterFile | undefined> {
  const file = await readNodeFile(path);
  if (file?.role !== 'worker') return file;
  throw new SkeinError('config-invalid', onlyOnReplicas(file));
}

/** Returns the refusal of a command that a worker cannot serve. */
export function onlyOnReplicas({ node, members }: Pick<WorkerFile, 'node' | 'members'>): string {
  const replicas = members.map((member) => member.node).sort();
  return `${node} is a worker, which has neither the store nor its keys; run this command on a replica: ${replicas.join(', ')}`;
}

const TEXTS = ['clusterId', 'clusterCidr', 'serviceCidr', 'node', 'peer'] as const;
const KEYS = ['caCertificatePem', 'caKeyPem', 'tokenKeyPem'] as const;

/** Validates the file. Throws an Error that names the first missing field. */
function validateNodeFile(value: unknown): NodeFile {
  const file = (value ?? {}) as Partial<Record<keyof ClusterFile, unknown>>;
  const texts = [...TEXTS, ...(file.role === 'worker' ? (['localKey'] as const) : KEYS)];
  const lacking = texts.find((name) => typeof file[name] !== 'string' || file[name] === '');
  if (lacking !== undefined) throw new Error(`it lacks ${lacking}`);
  if (!Array.isArray(file.members)) throw new Error('it lacks members');
  for (const key of [file.secretsKey, file.localKey]) {
    if (key !== undefined) ClusterKey.fromText(String(key));
  }
  const malformed = malformedRotationField(file);
  if (malformed !== undefined) throw new Error(`${malformed} is malformed`);
  return value as NodeFile;
}

/** Replaces the file durably. */
export async function writeClusterFile(path: string, file: NodeFile): Promise<void> {
  await writePrivateFile(path, `${JSON.stringify(file, null, 2)}\n`);
}
