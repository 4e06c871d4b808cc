/** Wraps the real core with an observer: all calls of the driver pass unchanged. */

import type { RaftNode } from '../../../raft/raw-node.ts';
import type { ConfState, LogIndex, Message, Ready } from '../../../raft/types.ts';

/** Notified of the calls; see RaftNode. */
export type CoreWatch = {
  /** Before a tick: runs pending actions on the core in this turn. */
  beforeTick(core: RaftNode): void;
  /** Before the core handles a message. */
  steps(message: Message): void;
  /** The driver took a batch. */
  took(ready: Ready): void;
  applied(index: LogIndex): void;
  reconfigured(before: ConfState, after: ConfState): void;
  /** The state machine is about to take a snapshot at `index`. */
  snapshots(meta: ReturnType<RaftNode['snapshotMeta']>): void;
  read(requestId: number): void;
};

/** Returns `core` with the relevant methods observed. */
export function observedCore(core: RaftNode, watch: CoreWatch): RaftNode {
  const methods: Record<string, unknown> = {};
  for (const name of Object.getOwnPropertyNames(Object.getPrototypeOf(core))) {
    const method = core[name as keyof RaftNode];
    if (typeof method === 'function') methods[name] = method.bind(core);
  }
  const observed: Partial<RaftNode> = {
    tick(...args) {
      watch.beforeTick(core);
      core.tick(...args);
    },
    step(...args) {
      watch.steps(args[0]);
      core.step(...args);
    },
    ready(...args) {
      const ready = core.ready(...args);
      watch.took(ready);
      return ready;
    },
    applied(...args) {
      watch.applied(args[0]);
      core.applied(...args);
    },
    applyConfChange(...args) {
      const { confState, applied, firstIndex } = core.status();
      const after = core.applyConfChange(...args);
      // A stalled member may have put the change into effect before it is applied.
      const isEarly = core.status().confState === confState && applied + 1 >= firstIndex;
      const before = isEarly ? core.snapshotMeta(applied).confState : confState;
      watch.reconfigured(before, after);
      return after;
    },
    snapshotMeta(...args) {
      const meta = core.snapshotMeta(...args);
      watch.snapshots(meta);
      return meta;
    },
    readIndex(...args) {
      watch.read(args[0]);
      return core.readIndex(...args);
    },
  };
  return { ...methods, ...observed } as RaftNode;
}
