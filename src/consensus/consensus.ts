/** Starts a member of the group: recovers its state from storage, and creates its Raft core. */

import { createRaftNode } from '../../raft/raw-node.ts';
import { crc32c } from '../lib/crc32c.ts';
import type { ConsensusComponents } from './consensus-options.ts';
import { type ConsensusOptions, timingOf } from './consensus-options.ts';
import { NONCE_BYTES } from './lineage/lineage.ts';
import { Member } from './member.ts';
import type { WitnessRole } from './member-parts.ts';
import { recoverState } from './open-state.ts';
import { createOwnInbox } from './own-inbox.ts';
import type { ConsensusMember } from './types.ts';
import { VersionedMachine } from './versioned-machine.ts';
import { INTEGRITY_LEVEL, OUR_LEVELS } from './versions.ts';

/**
 * Opens the storage, restores the state machine, and joins the group. Rejects with data-damaged if
 * the storage is corrupt.
 */
export function createConsensus(
  components: ConsensusComponents,
  options: ConsensusOptions = {},
): Promise<ConsensusMember> {
  return startMember(components, options, undefined);
}

/** Like `createConsensus`, but starts a witness if `witness` is given, and otherwise a replica. */
export async function startMember(
  components: ConsensusComponents,
  options: ConsensusOptions,
  witness: WitnessRole | undefined,
): Promise<ConsensusMember> {
  const { storage, stateMachine, mesh, random, createCore = createRaftNode } = components;
  const { tickMs, heartbeatTicks, electionTicks, promiseMs } = timingOf(options);
  const { understood = OUR_LEVELS, product = 'unnamed' } = options.levels ?? {};
  const machine = new VersionedMachine(stateMachine, {
    levels: understood,
    product,
    onLevel: (featureLevel) =>
      components.logger.info({ featureLevel }, 'the cluster is at this feature level'),
  });
  const initial = await recoverState(storage, machine, {
    self: mesh.self,
    bootstrap: options.bootstrap ?? false,
    level: understood.max,
  });
  const raft = createCore(
    {
      id: mesh.self,
      electionTicks,
      heartbeatTicks,
      ...(promiseMs === undefined ? {} : { lease: { promiseMs, tickMs } }),
      random: () => random.float(),
      termNonce: () =>
        machine.level >= INTEGRITY_LEVEL ? newNonce(components) : new Uint8Array(0),
    },
    initial,
  );
  const member = new Member(
    {
      ...components,
      inbox: createOwnInbox(components),
      raft,
      initial,
      stateMachine: machine,
      witness,
    },
    options,
  );
  member.start();
  return member;
}

/**
 * Returns the nonce that a new leader puts into the first entry of its term; see lineage/. It is
 * derived from the node id and the time, because a virtual machine that is restored with its memory
 * would draw the same random value again.
 */
function newNonce({ mesh, clock }: ConsensusComponents): Uint8Array {
  const nonce = Buffer.alloc(NONCE_BYTES);
  nonce.writeUInt32LE(crc32c(Buffer.from(`${mesh.self} ${clock.nowMs()}`)));
  return nonce;
}
