/**
 * `skein backup create`: the whole state of a running cluster at one revision, from any node. The node
 * waits for a read barrier, takes an immutable view, and streams it: a slow reader delays only the
 * stream, and only objects that change meanwhile are in memory twice.
 */

import type { Consensus } from '../consensus/types.ts';
import { ControlStream } from '../control/server.ts';
import type { ClusterFile } from '../data-directory/data-dir.ts';
import { type ClusterKeys, keysOf } from '../encryption/key-set.ts';
import type { Keyring } from '../encryption/keyring.ts';
import type { Clock } from '../lib/clock.ts';
import { SkeinError } from '../lib/errors.ts';
import { readMembers } from '../membership/members.ts';
import { currentCidrs } from '../membership/second-family.ts';
import type { StoreState } from '../store/state.ts';
import type { Store } from '../store/types.ts';
import { BACKUP_VERSION, type BackupHeader, encodeBackup } from './backup-format.ts';
import { type EncryptKeysOptions, encryptKeys } from './backup-keys.ts';

export type BackupComponents = {
  readonly store: Pick<Store, 'readBarrier'>;
  readonly state: StoreState;
  readonly consensus: Pick<Consensus, 'status' | 'levels'>;
  readonly cluster: ClusterFile;
  readonly keyring: Pick<Keyring, 'keys'>;
  readonly clock: Clock;
  readonly product: string;
};

export type BackupRequest = {
  /**
   * Use the node's applied state without a read barrier: for a cluster without a quorum. Default
   * false.
   */
  readonly local?: boolean;
  /** Include the cluster's keys, encrypted with this passphrase. Default: without keys. */
  readonly passphrase?: string;
};

/** Most concurrent backups: each keeps former versions of changed objects in memory. */
const BACKUPS_MAX = 2;

/** Creates backups on one node. */
export class Backups {
  readonly #components: BackupComponents;
  readonly #options: EncryptKeysOptions;
  #underWay = 0;

  constructor(components: BackupComponents, options: EncryptKeysOptions = {}) {
    this.#components = components;
    this.#options = options;
  }

  /**
   * Starts a backup. Rejects with no-leader when there is no quorum and `local` is false, and with
   * overloaded when too many backups are running.
   */
  async begin(request: BackupRequest): Promise<ControlStream> {
    const { store, state, keyring } = this.#components;
    const { local = false, passphrase } = request;
    if (this.#underWay >= BACKUPS_MAX) {
      const text = `${BACKUPS_MAX} backups are being made here; ask another node, or wait`;
      throw new SkeinError('overloaded', text, { retryable: true });
    }
    this.#underWay++;
    try {
      if (!local) await store.readBarrier();
      let keys: Buffer | undefined;
      let held: ClusterKeys | undefined;
      // Repeat if the keys were rotated during the encryption: the keys in the backup must decrypt
      // the state that is streamed.
      while (passphrase !== undefined && held !== keyring.keys) {
        held = keyring.keys;
        keys = await encryptKeys(keysOf(held), passphrase, this.#options);
      }
      // In one turn, so that the header matches the stream.
      const header = this.#header(!local, keys !== undefined);
      const source = state.snapshot();
      const end = () => {
        source.release();
        this.#underWay--;
      };
      return new ControlStream(encodeBackup(header, keys, source.chunks({ overwrite: true })), end);
    } catch (error) {
      this.#underWay--;
      throw error;
    }
  }

  #header(linearizable: boolean, keys: boolean): BackupHeader {
    const { state, consensus, cluster, clock, product } = this.#components;
    const { clusterId, node } = cluster;
    return {
      format: 'skein-backup',
      version: BACKUP_VERSION,
      product,
      clusterId,
      ...currentCidrs(state, cluster),
      node,
      time: new Date(clock.nowMs()).toISOString(),
      revision: state.revision(),
      index: state.appliedIndex,
      term: consensus.status().term,
      level: consensus.levels().level,
      objects: state.count('/'),
      members: readMembers(state).map((member) => member.node),
      linearizable,
      keys,
      clusterKey: state.encryption.inForce?.record.key?.clusterKey ?? null,
    };
  }
}
