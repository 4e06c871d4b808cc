/**
 * This node's record, and its comparison with `cluster.json` at a restart. This is separate from
 * cluster-bootstrap.ts, so that a worker does not load the libraries that make certificates and
 * tokens.
 */

import type {
  ClusterFile,
  DataPaths,
  MemberRecord,
  NodeFile,
} from '../../data-directory/data-dir.ts';
import { rejoinRemedy } from '../../data-directory/lasting-refusal.ts';
import { writeMachineRecord } from '../../data-directory/machine-record.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { usableMemoryMib } from '../../lib/usable-memory.ts';
import type { JoinableMesh } from '../../mesh/mesh.ts';
import { apiEndpoint } from '../../settings/own-addresses.ts';
import type { NodeConfig, SettingKey } from '../../settings/settings.ts';
import { refuseOtherCidrs } from '../second-family.ts';

export type RestartOptions = {
  readonly config: NodeConfig;
  /** Settings that were set explicitly. */
  readonly given: ReadonlySet<SettingKey>;
  readonly paths: DataPaths;
  readonly token?: string | undefined;
};

/** Returns this node's member record. */
export function ownRecord(mesh: JoinableMesh, config: NodeConfig, start?: number): MemberRecord {
  return {
    peer: mesh.self,
    node: config.nodeName,
    addresses: mesh.addresses(),
    api: apiEndpoint(config),
    memoryMib: usableMemoryMib(),
    ...(start === undefined ? {} : { start, incarnation: mesh.incarnation }),
  };
}

/** Writes the machine's record, after `cluster.json`. A failure is logged: it only weakens a check. */
export async function recordOnMachine(
  paths: DataPaths,
  {
    clusterId,
    node,
    peer,
    starts = 0,
  }: Pick<ClusterFile, 'clusterId' | 'node' | 'peer' | 'starts'>,
  log: Logger,
): Promise<void> {
  await writeMachineRecord(paths.machine, { clusterId, node, peer, start: starts }).catch(
    (error: unknown) =>
      log.warn({ error: messageOf(error) }, 'the machine record could not be written'),
  );
}

/** Returns `file` if it fits this node's key and settings. Throws data-damaged or config-invalid. */
export function restartMember<File extends NodeFile>(
  file: File,
  mesh: Pick<JoinableMesh, 'self'>,
  options: RestartOptions,
  log: Logger,
): File {
  const { config, paths, token } = options;
  if (file.peer !== mesh.self) {
    throw new SkeinError(
      'data-damaged',
      `${paths.identity} is the key of ${mesh.self}, but ${paths.cluster} belongs to ${file.peer}; put the key back, or ${rejoinRemedy(paths.root)}`,
    );
  }
  if (file.node !== config.nodeName) {
    throw new SkeinError(
      'config-invalid',
      `this node joined as "${file.node}" and cannot become "${config.nodeName}"; use --node-name ${file.node}, or, if ${paths.root} was copied from that node, delete it and join`,
    );
  }
  refuseOtherCidrs(file, config, options.given);
  if (token !== undefined) {
    log.info({ cluster: file.clusterId }, 'already a member of a cluster; the token is not needed');
  }
  return file;
}
