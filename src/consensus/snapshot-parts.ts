/** Connects the taking and the transfer of snapshots with a member's core and engine. */

import type { RaftNode } from '../../raft/raw-node.ts';
import type { LogIndex, Message, SnapshotMeta } from '../../raft/types.ts';
import type { ConsensusComponents, ConsensusOptions } from './consensus-options.ts';
import type { Engine } from './engine.ts';
import { atLevel } from './open-state.ts';
import type { SnapshotVerdict } from './snapshot/receiver.ts';
import { lowestMatchIndex, Snapshotter } from './snapshot/snapshotter.ts';
import { SnapshotTransfer } from './snapshot/transfer.ts';
import type { VersionedMachine } from './versioned-machine.ts';
import { FIRST_LEVELS } from './versions.ts';

type Components = ConsensusComponents & {
  readonly stateMachine: VersionedMachine;
  readonly raft: Pick<RaftNode, 'status' | 'snapshotMeta'>;
  readonly engine: Pick<Engine, 'running' | 'installing' | 'applied' | 'whenSettled'>;
  /** Runs an action on the core, unless the member has ended. */
  readonly use: (action: (core: RaftNode) => void) => void;
  /** Hands a received message to the core. */
  readonly step: (message: Message) => void;
  readonly onFatal: (error: unknown) => void;
};

/** Returns both parts for a member whose stored snapshot ends at `snapshotIndex`. */
export function createSnapshotParts(
  components: Components,
  snapshotIndex: LogIndex,
  options: Pick<ConsensusOptions, 'snapshots' | 'snapshotTransfer'>,
): { transfer: SnapshotTransfer; snapshotter: Snapshotter } {
  const { storage, stateMachine, clock, logger, raft, engine, use, onFatal } = components;
  const transfer = new SnapshotTransfer(
    components,
    {
      onSent: (node, ok) => use((core) => core.reportSnapshot(node, ok)),
      onReceived: components.step,
      verdict: (meta) => checkSnapshot(components, meta),
      progressOf: (node) => raft.status().progress.find((one) => one.node === node),
      lastIndex: () => raft.status().lastIndex,
    },
    options.snapshotTransfer,
  );
  const snapshotter = new Snapshotter(
    {
      storage,
      machine: stateMachine,
      clock,
      logger,
      lowestMatchIndex: () => lowestMatchIndex(raft.status()),
      applied: () => (engine.installing ? undefined : engine.applied),
      whenSettled: (action) => engine.whenSettled(action),
      metaAt: (index) => atLevel(raft.snapshotMeta(index), stateMachine.level),
      retain: () => transfer.oldestNeeded,
      compact: (meta, keepFrom) => use((core) => core.compact(meta, keepFrom)),
      onFatal,
    },
    snapshotIndex,
    options.snapshots,
  );
  return { transfer, snapshotter };
}

function checkSnapshot(
  { engine, stateMachine, onFatal }: Components,
  meta: SnapshotMeta,
): SnapshotVerdict {
  if (!engine.running || engine.installing) return 'busy';
  const fault = stateMachine.fault(meta.level ?? FIRST_LEVELS.min);
  if (fault !== undefined) {
    onFatal(fault);
    return 'busy';
  }
  return meta.index > engine.applied ? 'wanted' : 'known';
}
