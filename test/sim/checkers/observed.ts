/** The state of a running process that checkers may read. */

import type { NodeId, RaftStatus } from '../../../raft/types.ts';
import type { DurableView } from '../machine/durable-view.ts';
import type { LogView } from '../world/log-view.ts';
import type { Readable } from './history.ts';

export type Observed = {
  readonly id: NodeId;
  readonly status: RaftStatus;
  /** The log as handed out for writing. */
  readonly log: LogView;
  readonly durable: DurableView;
  /** The applied index. */
  readonly applied: number;
  /** The applied index at the start of this process. */
  readonly begunAt: number;
  /**
   * True while a snapshot is being installed: the core's log is ahead of the entries handed out.
   */
  readonly installing: boolean;
  /** Empty on a witness. */
  readonly state: Readable;
  readonly isWitness: boolean;
};
