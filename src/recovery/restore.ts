/**
 * `skein restore`: creates a new cluster of one node from a backup, with another id and other
 * members than the original; with the backup's keys clients and tokens stay valid, without them it
 * has a new CA.
 *
 * Nodes of the old cluster do not exist here. Their Node objects and the pods bound to them are
 * omitted, so that controllers create new pods at once; a pod without a controller is lost with its
 * node, as in any cluster. A node with this node's name stays, with its pods: those that still run
 * on the machine continue.
 */

import { randomUUID } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import { createAuthority } from '../api/auth/pki.ts';
import { createTokenKey } from '../api/auth/service-account-tokens.ts';
import { levelFault, OUR_LEVELS } from '../consensus/versions.ts';
import { STEP_FILE } from '../control/start-progress.ts';
import {
  type ClusterFile,
  type DataPaths,
  dataPaths,
  KEPT_WITH_PODS,
  type MemberRecord,
  takeDataDir,
  writeClusterFile,
} from '../data-directory/data-dir.ts';
import { holdsLostWrites } from '../data-directory/former-files.ts';
import { writeMachineRecord } from '../data-directory/machine-record.ts';
import { ClusterKey } from '../encryption/cluster-key.ts';
import { clusterKeyOf } from '../encryption/key-set.ts';
import { Keyring } from '../encryption/keyring.ts';
import { SkeinError } from '../lib/errors.ts';
import { temporaryOf } from '../lib/private-file.ts';
import { VERSION } from '../lib/version.ts';
import { isHub } from '../membership/hub-key.ts';
import { JOIN_TOKENS_PREFIX } from '../membership/joining/join-tokens.ts';
import { SUPERSEDED_PREFIX } from '../membership/joining/superseded.ts';
import {
  MEMBER_NAMES_PREFIX,
  MEMBERS_PREFIX,
  memberKey,
  memberNameKey,
  putRecord,
  readMembers,
} from '../membership/members.ts';
import { WITNESSES_PREFIX } from '../membership/witness-records.ts';
import { WORKERS_PREFIX } from '../membership/worker-records.ts';
import { loadIdentity } from '../mesh/identity.ts';
import type { Pod } from '../resources/generated/kinds.ts';
import { ROTATION_KEY } from '../rotation/record.ts';
import { apiEndpoint, meshAddresses } from '../settings/own-addresses.ts';
import type { NodeConfig } from '../settings/settings.ts';
import { listNewest, REPLICATED_VOLUMES_PREFIX } from '../store/keys.ts';
import { StoreState } from '../store/state.ts';
import type { Operation, Revision } from '../store/types.ts';
import { type OpenBackup, openBackup } from './backup-file.ts';
import type { BackupHeader } from './backup-format.ts';
import { type BackupKeys, decryptKeys } from './backup-keys.ts';
import {
  ATTEMPT,
  attemptIn,
  clearAttempt,
  edit,
  REVISION_JUMP,
  writeGroup,
} from './group-files.ts';
import { markHub } from './mark-hub.ts';

export type RestoreOptions = {
  readonly config: Pick<
    NodeConfig,
    'dataDir' | 'nodeName' | 'advertiseAddress' | 'apiPort' | 'meshPort'
  >;
  /** Decrypts the keys in the backup. */
  readonly passphrase?: string;
  /** Tried after the passphrase; see passphrase-file.ts. Default: none. */
  readonly misreadings?: readonly string[];
  /**
   * Called just before cluster.json is written, which activates the restored cluster. Everything
   * else is written by then. Default: nothing.
   */
  readonly onCommit?: () => void;
  /** Generate new keys although the backup contains the old ones. Default false. */
  readonly newAuthority?: boolean;
  /**
   * The cluster key as text, for a backup whose keys are not used. Needed only if Secrets are
   * encrypted.
   */
  readonly secretsKey?: string;
  /**
   * Returns the changes that give claims new volumes. Then no node keeps its pods, since the scheduler
   * must place those volumes. Default: volumes stay.
   */
  readonly replaceVolumes?: (state: StoreState) => readonly Operation[];
};

export type Restored = {
  readonly clusterId: string;
  readonly node: string;
  readonly header: BackupHeader;
  readonly revision: number;
  readonly objects: number;
  /** The number of replicated volumes, each of which needs `skein volume choose` afterwards. */
  readonly volumesInDoubt: number;
  /** True for the hub of a fleet, whose sites need `skein fleet accept` afterwards. */
  readonly isHub: boolean;
  /** Omitted nodes of the old cluster, and the number of their pods. */
  readonly nodesLeftOut: readonly string[];
  readonly podsLeftOut: number;
  /** Omitted pods without a controller, as namespace/name. */
  readonly podsLost: readonly string[];
  /** True if CA and token key are those of the old cluster. */
  readonly keysKept: boolean;
};

const PODS_PREFIX = '/core/pods/';
const NODES_PREFIX = '/core/nodes/';
/**
 * One-time operations that were meant for the old machines, and are deleted on restore. If they
 * resumed, they would install a package, prune backup runs or empty a volume.
 */
const ONE_TIME_PREFIXES = ['/skein.io/upgrades/', '/skein.io/backupruns/', '/skein.io/restores/'];
/** What an "empty" directory may contain: remains of an interrupted restore, or of a reset. */
const HARMLESS: readonly string[] = [
  STEP_FILE,
  'lock',
  'identity.key',
  ATTEMPT,
  ...['identity.key', ATTEMPT, 'cluster.json'].map(temporaryOf),
  ...KEPT_WITH_PODS,
];

/**
 * Creates the data directory of a new cluster's first node from the backup at `path`. Rejects with
 * config-invalid when the directory is not empty or a key is missing, with data-damaged when the
 * backup is corrupt; then only files remain that the next attempt deletes.
 */
export async function restoreBackup(path: string, options: RestoreOptions): Promise<Restored> {
  return restoreOpened(await openBackup(path), path, options);
}

/** As `restoreBackup`. `name` is for messages. */
export async function restoreOpened(
  backup: OpenBackup,
  name: string,
  options: RestoreOptions,
): Promise<Restored> {
  const { config, replaceVolumes, onCommit = () => {} } = options;
  const paths = dataPaths(config.dataDir);
  const lock = await takeDataDir(paths.root);
  try {
    await refuseFilled(paths);
    const { header } = backup;
    const fault = levelFault(header.level, OUR_LEVELS, VERSION);
    if (fault) throw fault;
    const opened = await keysFor(name, backup, options);
    // A Keyring would try to open the envelope of the old cluster's last key rotation. Newly
    // generated keys cannot open it and do not need it, so they use only the cluster key.
    const clusterKey = opened.kept ? new Keyring(opened.keys) : clusterKeyOf(opened.keys);
    const state = new StoreState({ clusterKey });
    await state.restore(backup.data);
    await clearAttempt(paths.root, undefined);
    const clusterId = randomUUID();
    const { id: peer } = await loadIdentity(paths.identity);
    const self = recordOf(peer, config);
    const former = readMembers(state).map((member) => member.peer);
    const leftOut = omitOldNodes(state, config.nodeName, { keepsPods: !replaceVolumes });
    const operations = [
      ...leftOut.operations,
      ...replaceMembers(state, self),
      ...deleteAll(state, ONE_TIME_PREFIXES),
      ...markHub(state),
    ];
    if (!opened.kept && state.get(ROTATION_KEY))
      operations.push({ op: 'delete', key: ROTATION_KEY });
    const start = { index: state.appliedIndex, term: header.term + 1 };
    const cleared = edit(state, start, operations, clusterId);
    const position = edit(state, cleared, replaceVolumes?.(state) ?? [], clusterId);
    state.skipTo((state.revision() + REVISION_JUMP) as Revision);
    const log = await writeGroup(paths.root, { clusterId, nodeId: peer, state, position, former });
    const { clusterCidr, serviceCidr } = header;
    const file: ClusterFile = {
      clusterId,
      clusterCidr,
      serviceCidr,
      ...(opened.kept ? opened.keys : succeeding(opened.keys, state)),
      node: config.nodeName,
      peer,
      members: [self],
      founder: true,
      settled: true,
      log,
    };
    // Replaces the machine's record of any former node.
    await writeMachineRecord(paths.machine, { clusterId, node: file.node, peer, start: 0 });
    onCommit();
    await writeClusterFile(paths.cluster, file);
    await clearAttempt(paths.root, log);
    return {
      clusterId,
      node: file.node,
      header,
      revision: state.revision(),
      objects: state.count('/'),
      volumesInDoubt: state.count(REPLICATED_VOLUMES_PREFIX),
      isHub: isHub(state),
      nodesLeftOut: leftOut.nodes,
      podsLeftOut: leftOut.pods,
      podsLost: leftOut.lost,
      keysKept: opened.kept,
    };
  } finally {
    await lock.release();
  }
}

async function refuseFilled({ root }: DataPaths): Promise<void> {
  const attempt = await attemptIn(root);
  const names = await readdir(root);
  const found = names.find(
    (name) => !HARMLESS.includes(name) && name !== attempt && !holdsLostWrites(root, name),
  );
  if (found === undefined) return;
  throw new SkeinError(
    'config-invalid',
    `${root} is not empty (it holds ${found}): a backup is restored into an empty directory only; choose another --data-dir, or, if what is there may go: skein reset --yes --data-dir ${root}`,
  );
}

/**
 * Returns the new cluster's keys: those in the backup, or new ones with the cluster key for its
 * Secrets.
 */
async function keysFor(
  path: string,
  { header, keys }: OpenBackup,
  { passphrase, misreadings = [], newAuthority = false, secretsKey }: RestoreOptions,
): Promise<{ readonly keys: BackupKeys; readonly kept: boolean }> {
  if (!keys && passphrase !== undefined) {
    throw new SkeinError(
      'config-invalid',
      `${path} holds no keys: --passphrase-file opens nothing`,
    );
  }
  const held =
    keys && passphrase !== undefined
      ? await decryptKeys(keys, passphrase, ...misreadings)
      : undefined;
  if (held && !newAuthority) return { keys: held, kept: true };
  if (keys && !newAuthority) {
    throw new SkeinError(
      'config-invalid',
      `${path} holds the keys of its cluster: give their passphrase (--passphrase-file), so that kubeconfigs and tokens stay good, or --new-authority`,
    );
  }
  const text = held?.secretsKey ?? secretsKey;
  const given = text === undefined ? undefined : ClusterKey.fromText(text);
  if (header.clusterKey !== null && given?.id !== header.clusterKey) {
    const which = given ? `the one that was given is ${given.id}` : 'none was given';
    const way = header.keys
      ? 'give the passphrase of the backup (--passphrase-file), or that key (--secrets-key-file)'
      : 'give that key (--secrets-key-file); `skein secrets key` printed it on a member of the old cluster';
    throw new SkeinError(
      'key-missing',
      `Secrets in ${path} are encrypted under cluster key ${header.clusterKey}, and ${which}: ${way}`,
    );
  }
  const [authority, tokenKeyPem] = await Promise.all([createAuthority(), createTokenKey()]);
  const fresh: BackupKeys = {
    caCertificatePem: authority.certificatePem,
    caKeyPem: authority.keyPem,
    tokenKeyPem,
    secretsKey: (given ?? ClusterKey.generate()).toText(),
  };
  return { keys: fresh, kept: false };
}

/**
 * Gives newly generated keys the generation number of the envelope in the restored state, so that
 * no node tries to open that envelope for the old cluster's keys.
 */
function succeeding(keys: BackupKeys, state: StoreState): BackupKeys {
  const generation = state.encryption.inForce?.record.envelope?.generation;
  if (generation === undefined) return keys;
  return { ...keys, rotation: { generation, phase: 'drop', formerSecretsKeys: [] } };
}

function recordOf(peer: string, config: RestoreOptions['config']): MemberRecord {
  return {
    peer,
    node: config.nodeName,
    addresses: meshAddresses(config),
    api: apiEndpoint(config),
  };
}

/** Returns the deletions of the old cluster's nodes and of the pods bound to them. */
function omitOldNodes(state: StoreState, nodeName: string, { keepsPods = true }) {
  const operations: Operation[] = [];
  const nodes: string[] = [];
  const lost: string[] = [];
  let pods = 0;
  const remove = (key: string): void => void operations.push({ op: 'delete', key });
  for (const { key } of listNewest(state, NODES_PREFIX)) {
    const name = key.slice(key.lastIndexOf('/') + 1);
    if (name === nodeName) continue;
    nodes.push(name);
    remove(key);
  }
  for (const { key, object } of listNewest(state, PODS_PREFIX)) {
    const { metadata, spec } = object as Pod;
    if (spec?.nodeName === undefined || (keepsPods && spec.nodeName === nodeName)) continue;
    pods++;
    remove(key);
    const owned = metadata.ownerReferences?.some(({ controller }) => controller) ?? false;
    if (!owned) lost.push(`${metadata.namespace}/${metadata.name}`);
  }
  return { operations, nodes, pods, lost };
}

/** Replaces all members by this node, and deletes the old cluster's join tokens. */
function replaceMembers(state: StoreState, self: MemberRecord): Operation[] {
  const former = [
    MEMBERS_PREFIX,
    MEMBER_NAMES_PREFIX,
    WORKERS_PREFIX,
    WITNESSES_PREFIX,
    SUPERSEDED_PREFIX,
    JOIN_TOKENS_PREFIX,
  ];
  return [
    ...deleteAll(state, former),
    putRecord(memberKey(self.peer), self),
    putRecord(memberNameKey(self.node), { peer: self.peer }),
  ];
}

function deleteAll(state: StoreState, prefixes: readonly string[]): Operation[] {
  return prefixes.flatMap((prefix) =>
    listNewest(state, prefix).map(({ key }) => ({ op: 'delete', key }) as const),
  );
}
