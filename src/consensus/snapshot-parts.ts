/** Connects the taking and the transfer of snapshots with a member's core and engine. */

import { isWitness } from '../../raft/quorum.ts';
import type { RaftNode } from '../../raft/raw-node.ts';
import type { LogIndex, Message, NodeId, SnapshotMeta } from '../../raft/types.ts';
import type { Inbox } from '../actors/messages/inbox.ts';
import type { ConsensusComponents, ConsensusOptions } from './consensus-options.ts';
import type { Engine } from './engine.ts';
import type { ForkGuard } from './lineage/fork-guard.ts';
import { SEND_SNAPSHOT } from './messages.ts';
import { atLevel } from './open-state.ts';
import type { SnapshotVerdict } from './snapshot/receiver.ts';
import { lowestMatchIndex, Snapshotter } from './snapshot/snapshotter.ts';
import { SnapshotTransfer } from './snapshot/transfer.ts';
import { malformed, type SnapshotProtection } from './snapshot/wire.ts';
import type { VersionedMachine } from './versioned-machine.ts';
import { FIRST_LEVELS, INTEGRITY_LEVEL } from './versions.ts';

/** Keeps a member's log short: with snapshots of its own or, on a witness, with the leader's. */
export type SnapshotKeeper = Pick<
  Snapshotter,
  'begin' | 'count' | 'consider' | 'installed' | 'discard' | 'stop'
> & {
  /** See `Snapshotter.previous`. Default 0. */
  readonly previous?: number;
  /** True if a snapshot at `index` is of use although its entries are applied. Default: never. */
  wants?(index: LogIndex): boolean;
  /** Another member's snapshot is durable here. */
  received?(meta: SnapshotMeta): void;
};

export type KeeperComponents = ConsensusComponents & {
  readonly inbox: Inbox;
  readonly protection: SnapshotProtection;
  readonly stateMachine: VersionedMachine;
  readonly forkGuard: Pick<ForkGuard, 'epochs' | 'admitsSnapshot'>;
  readonly raft: Pick<RaftNode, 'status' | 'snapshotMeta'>;
  readonly engine: Pick<Engine, 'running' | 'installing' | 'applied' | 'whenSettled'>;
  /** Runs an action on the core, unless the member has ended. */
  readonly use: (action: (core: RaftNode) => void) => void;
  /** Hands a received message to the core. */
  readonly step: (message: Message) => void;
  readonly onFatal: (error: unknown) => void;
};

/** Creates a keeper for a log whose stored snapshot ends at `last`. */
export type CreateKeeper = (components: KeeperComponents, last: LogIndex) => SnapshotKeeper;

type Options = Pick<ConsensusOptions, 'snapshots' | 'snapshotTransfer'> & {
  /** Default: a replica's. */
  readonly createKeeper?: CreateKeeper | undefined;
};

/** Returns both parts for a member whose stored snapshot ends at `snapshotIndex`. */
export function createSnapshotParts(
  components: KeeperComponents,
  snapshotIndex: LogIndex,
  options: Options,
): { transfer: SnapshotTransfer; keeper: SnapshotKeeper } {
  const { raft, use, protection } = components;
  const transfer = new SnapshotTransfer(
    components,
    {
      onSent: (node, ok) => use((core) => core.reportSnapshot(node, ok)),
      onReceived: (message) => {
        components.step(message);
        if (message.type === 'snapshot') keeper.received?.(message.snapshot);
      },
      verdict: (meta, peer) => checkSnapshot(components, { meta, peer }, keeper),
      progressOf: (node) => raft.status().progress.find((one) => one.node === node),
      lastIndex: () => raft.status().lastIndex,
      // A witness's link may be permanently slower than the writes. Keep entries for a witness only
      // back to our previous snapshot, or the log would grow without bound.
      mayRetain: (node, index) => index >= (keeper.previous ?? 0) || !protection.isWitness(node),
    },
    options.snapshotTransfer,
  );
  const keeper: SnapshotKeeper =
    options.createKeeper?.(components, snapshotIndex) ??
    createSnapshotter({ ...components, transfer }, snapshotIndex, options);
  return { transfer, keeper };
}

/** Returns a replica's keeper, which also serves witnesses. */
function createSnapshotter(
  components: KeeperComponents & { readonly transfer: SnapshotTransfer },
  snapshotIndex: LogIndex,
  options: Options,
): Snapshotter {
  const { inbox, storage, stateMachine, clock, logger } = components;
  const { raft, engine, transfer, use, onFatal } = components;
  const snapshotter = new Snapshotter(
    {
      storage,
      machine: stateMachine,
      clock,
      logger,
      lowestMatchIndex: () => lowestMatchIndex(raft.status()),
      applied: () => (engine.installing ? undefined : engine.applied),
      whenSettled: (action) => engine.whenSettled(action),
      metaAt: (index) => metaAt(components, index),
      retain: () => transfer.oldestNeeded,
      compact: (meta, keepFrom) => use((core) => core.compact(meta, keepFrom)),
      onFatal,
    },
    snapshotIndex,
    options.snapshots,
  );
  const leads = (witness: NodeId): boolean => {
    const { confState, progress } = raft.status();
    return isWitness(confState, witness) && progress.some(({ node }) => node === witness);
  };
  inbox.serve(SEND_SNAPSHOT, async (index, from) => {
    if (!leads(from) || transfer.isSending(from)) return;
    if ((await snapshotter.reach(index)) && leads(from)) {
      transfer.send({ to: from, term: raft.status().term });
    }
  });
  return snapshotter;
}

function metaAt(
  { raft, stateMachine, forkGuard }: KeeperComponents,
  index: LogIndex,
): SnapshotMeta {
  const meta = atLevel(raft.snapshotMeta(index), stateMachine.level);
  const epochs = forkGuard.epochs.filter(([from]) => from <= index);
  return stateMachine.level >= INTEGRITY_LEVEL && epochs.length > 0 ? { ...meta, epochs } : meta;
}

function checkSnapshot(
  { engine, forkGuard, stateMachine, protection, onFatal }: KeeperComponents,
  { meta, peer }: { readonly meta: SnapshotMeta; readonly peer: NodeId },
  keeper: SnapshotKeeper,
): SnapshotVerdict {
  if (!engine.running || engine.installing) return 'busy';
  const fault = stateMachine.fault(meta.level ?? FIRST_LEVELS.min);
  if (fault !== undefined) {
    // The level in a witness's snapshot is not verified yet, so it must not stop this member. Only
    // the transfer fails.
    if (protection.isWitness(peer)) throw fault;
    onFatal(fault);
    return 'busy';
  }
  if (!forkGuard.admitsSnapshot(peer, meta)) throw malformed('the snapshot is of another history');
  if (keeper.wants?.(meta.index)) return 'wanted';
  return meta.index > engine.applied ? 'wanted' : 'known';
}
