/**
 * This node's membership in a cluster: created with the cluster, granted for a join token, or read
 * from its data directory.
 */

import { randomUUID } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import { maybeExtendAuthority } from '../../api/auth/extend-authority.ts';
import { authorityHash, createAuthority } from '../../api/auth/pki.ts';
import { createTokenKey } from '../../api/auth/service-account-tokens.ts';
import { OUR_LEVELS } from '../../consensus/versions.ts';
import {
  type ClusterFile,
  type DataPaths,
  logDirectory,
  type NodeFile,
  readClusterFile,
  writeClusterFile,
} from '../../data-directory/data-dir.ts';
import {
  clearMachineRecord,
  type MachineRecord,
  readMachineRecord,
} from '../../data-directory/machine-record.ts';
import { ClusterKey } from '../../encryption/cluster-key.ts';
import { clusterKeyOf } from '../../encryption/key-set.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { requestJoin } from '../../mesh/join.ts';
import { parseToken } from '../../mesh/join-token.ts';
import type { JoinableMesh } from '../../mesh/mesh.ts';
import { refuseOtherCidrs } from '../second-family.ts';
import { rangesOfNewCluster } from '../site-overlaps.ts';
import { parseGrant, parseWorkerGrant, type WorkerGrant } from './join-grant.ts';
import { identityFault } from './own-identity.ts';
import { ownRecord, type RestartOptions, recordOnMachine, restartMember } from './own-record.ts';

export type BootstrapComponents = {
  readonly log: Logger;
  readonly signal: AbortSignal;
};

export type BootstrapOptions = RestartOptions & { readonly version: string };

const JOIN_DEADLINE_MS = 30_000;
const AUTHORITY_EXTENDED =
  "the cluster's CA was made while the clock was not set, and has been extended; replace copies of kubeconfigs with `skein kubeconfig`";

/**
 * Reads, creates or requests this node's membership in a cluster. Rejects with
 * role-changed when the cluster has admitted the node as a worker.
 */
export async function resolveMembership(
  mesh: JoinableMesh,
  components: BootstrapComponents,
  options: BootstrapOptions,
): Promise<ClusterFile> {
  const { paths, token } = options;
  const [existing, machine] = await Promise.all([
    readClusterFile(paths.cluster),
    readMachineRecord(paths.machine),
  ]);
  const log = logDirectory(paths, existing ?? {});
  const segments = await readdir(`${log}/wal`).catch(() => []);
  const fault = identityFault({
    root: paths.root,
    file: existing,
    machine,
    hasLog: segments.length > 0,
    joining: token !== undefined,
  });
  if (fault !== undefined) throw fault;
  const joined = existing
    ? restartMember(existing, mesh, options, components.log)
    : token === undefined
      ? await createCluster(mesh, components.log, options)
      : await joinCluster(mesh, token, machine, components, options);
  const caCertificatePem = await maybeExtendAuthority({
    certificatePem: joined.caCertificatePem,
    keyPem: joined.caKeyPem,
  });
  if (caCertificatePem !== joined.caCertificatePem) components.log.warn({}, AUTHORITY_EXTENDED);
  const cluster = {
    ...joined,
    caCertificatePem,
    secretsKey: clusterKeyOf(joined).toText(),
  };
  await writeClusterFile(paths.cluster, cluster);
  await recordOnMachine(paths, cluster, components.log);
  return cluster;
}

async function createCluster(
  mesh: JoinableMesh,
  log: Logger,
  { config, given }: BootstrapOptions,
): Promise<ClusterFile> {
  const [authority, tokenKeyPem] = await Promise.all([createAuthority(), createTokenKey()]);
  const clusterId = randomUUID();
  const ranges = await rangesOfNewCluster(config, given);
  log.info({ clusterId, ...ranges }, 'creating a new cluster');
  return {
    clusterId,
    ...ranges,
    caCertificatePem: authority.certificatePem,
    caKeyPem: authority.keyPem,
    tokenKeyPem,
    secretsKey: ClusterKey.generate().toText(),
    node: config.nodeName,
    peer: mesh.self,
    members: [ownRecord(mesh, config)],
    founder: true,
    settled: false,
  };
}

/**
 * Joins the cluster with `token`. If the node is admitted as a worker, writes the worker's files
 * and rejects with role-changed.
 */
export async function joinCluster(
  mesh: JoinableMesh,
  token: string,
  machine: MachineRecord | undefined,
  { log, signal }: BootstrapComponents,
  options: BootstrapOptions,
): Promise<ClusterFile> {
  const { config, version } = options;
  // A machine with a wiped directory sends its former identity, which cannot be running any more.
  const former = machine === undefined ? {} : { former: machine.peer };
  const request = { ...ownRecord(mesh, config), version, levels: OUR_LEVELS, ...former };
  const parsed = parseToken(token);
  log.info({ at: parsed.addresses }, 'joining the cluster');
  const answer = await requestJoin(mesh, parsed, request, { deadlineMs: JOIN_DEADLINE_MS, signal });
  const grant = parseWorkerGrant(answer) ?? parseGrant(answer);
  if (!authorityHash(grant.caCertificatePem).equals(parsed.caHash)) {
    throw new SkeinError(
      'not-admitted',
      'the cluster that answered has another authority than the token names; ask for a new token',
    );
  }
  refuseOtherCidrs(grant, config, options.given);
  log.info({ clusterId: grant.clusterId, members: grant.members.length }, 'joined the cluster');
  const own = { node: config.nodeName, peer: mesh.self };
  if (!('role' in grant)) return { ...grant, ...own, founder: false, settled: false };
  const { warning, ...granted } = grant;
  if (warning !== undefined) log.warn({}, warning);
  await writeWorkerFiles(options.paths, { ...granted, ...own });
  throw new SkeinError('role-changed', 'the cluster has admitted this node as a worker');
}

async function writeWorkerFiles(
  paths: DataPaths,
  { caCertificatePem: _, ...file }: WorkerGrant & Pick<NodeFile, 'node' | 'peer'>,
): Promise<void> {
  // Clear the machine record first. If it still named a former identity after `cluster.json` is
  // written, the next start would be refused.
  await clearMachineRecord(paths.machine);
  await writeClusterFile(paths.cluster, { ...file, localKey: ClusterKey.generate().toText() });
}
