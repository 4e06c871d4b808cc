/** Starts a member as a witness: the same log, core and transport, without state machine or keys. */

import type { Entry } from '../../../raft/types.ts';
import { invariant } from '../../lib/invariant.ts';
import { startMember } from '../consensus.ts';
import type { ConsensusComponents, ConsensusOptions } from '../consensus-options.ts';
import type { ConsensusMember, StateMachine } from '../types.ts';
import type { StoredEntries } from '../wal/stored-entries.ts';
import { decodeWrapped, KEY_ID_BYTES, readablePart } from '../witness-boundary/entry-format.ts';
import { KeyChanges, WitnessCompaction } from './compaction.ts';

export type WitnessComponents = Omit<ConsensusComponents, 'stateMachine' | 'witnessKeys'> & {
  /**
   * The storage's `StoredEntries`, with which the data of applied entries stays on disk only.
   * Default: the data stays in memory.
   */
  readonly stored?: Pick<StoredEntries, 'take'>;
};

export type WitnessOptions = Omit<ConsensusOptions, 'bootstrap' | 'reads' | 'membership'>;

export type Witness = Pick<
  ConsensusMember,
  'nodeId' | 'status' | 'levels' | 'onStatus' | 'oldestStored' | 'stop'
>;

/**
 * Opens the storage and waits for a leader, which must have added this node as a witness. Rejects
 * with data-damaged if the storage is corrupt. A process may run many.
 */
export function createWitness(
  components: WitnessComponents,
  options: WitnessOptions = {},
): Promise<Witness> {
  const keyChanges = new KeyChanges();
  const stateMachine = statelessMachine(keyChanges, components.stored);
  return startMember({ ...components, stateMachine }, options, {
    readable: (entry: Entry) => {
      keyChanges.note(decodeWrapped(entry.data)?.keyId);
      return readablePart(entry);
    },
    createKeeper: (parts, last) =>
      new WitnessCompaction({ ...parts, keyChanges }, last, options.snapshots),
  });
}

function statelessMachine(
  keyChanges: KeyChanges,
  stored: WitnessComponents['stored'],
): StateMachine {
  return {
    apply: (entries, onLean) =>
      entries.map((entry) => {
        const data = stored?.take(entry);
        if (data !== undefined) onLean?.(entry, data);
        return null;
      }),
    snapshot: () => {
      invariant(false, 'a witness takes no snapshot');
    },
    // Read the snapshot to its end, which verifies its checksum: a surviving replica may need this
    // copy. Only the key id at its start is used here.
    restore: async (chunks) => {
      let id = Buffer.alloc(0);
      for await (const chunk of chunks) {
        id = Buffer.concat([id, chunk.subarray(0, KEY_ID_BYTES - id.length)]);
      }
      keyChanges.note(id.toString('hex'));
    },
  };
}
