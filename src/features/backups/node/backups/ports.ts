/** What the backup agent needs of its node. */

import type { ContainerStreams } from '../../../../contracts/container-streams.ts';
import type { ContainerProcess } from '../../../../extension/containers/container-cgroups.ts';
import type { BackupSource, ClaimUser } from '../../protocol/backup-orders.ts';

export type Bytes = AsyncIterable<Uint8Array>;

export interface ClusterState {
  /** Streams the state in the format of `skein backup create`, including the cluster's keys. */
  read(passphrase: string): Bytes;
  /**
   * Derives the `stateKey` (see `layout.ts`) of a state file from its passphrase. Rejects with
   * config-invalid if the passphrase is wrong.
   */
  keyOf(file: Bytes, passphrase: string): Promise<string>;
  /** Loads a state file as a Restore does, and rejects if that fails. */
  verify(file: Bytes, passphrases: readonly string[]): Promise<void>;
}

/** What the node's other agents know. */
export type BackupHost = {
  /** How many bytes can be written to the disk of the volumes before pods are evicted. */
  freeBytes(): Promise<number>;
  /** The containers of `pods` that run on this node. */
  containersOf(
    pods: readonly ClaimUser[],
    signal: AbortSignal,
  ): Promise<readonly ContainerProcess[]>;
};

export type BackupPorts = BackupHost & {
  /** The agent's own directory, for pending post hooks and restic's cache and temporary files. */
  readonly directory: string;
  readonly volumesDir: string;
  readonly streams: Pick<ContainerStreams, 'exec'>;
  /** Absent on a worker. */
  readonly state?: ClusterState | undefined;
  /** Streams an image as a tar archive. `id` is the digest of the image's configuration. */
  saveImage(id: string, signal: AbortSignal): Bytes;
  /** Calls `BackupsAgent.archive` on `node`, which may be this node. */
  archiveFrom(node: string, source: BackupSource, signal: AbortSignal): Bytes;
};

/** The directory with one file for each post hook that the node has yet to run. */
export const hooksDirectory = ({ directory }: BackupPorts): string => `${directory}/hooks`;
