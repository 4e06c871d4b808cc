/** What every service of a node is given. */

import type { EventEmitter } from 'node:events';
import type { StartStep } from '../control/start-progress.ts';
import type { DataPaths } from '../data-directory/data-dir.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { Registry } from '../lib/metrics.ts';
import type { Random } from '../lib/random.ts';
import type { NodeConfig } from '../settings/settings.ts';
import type { ClusterCore } from './cluster-core.ts';
import type { StopList } from './stop-list.ts';

/** Common dependencies of all services. */
export type Shared = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: Registry;
  /** Emits `lost` when the host loses a link, an address or a route. */
  readonly links: EventEmitter;
  /** Warning about the node's own priority; see raiseOwnPriority. */
  readonly priorityProblem: string | undefined;
};

/** The node up to its store, on which the services start. */
export type NodeContext = {
  readonly core: ClusterCore;
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  readonly shared: Shared;
  /** Each service is added as soon as it needs to be stopped. */
  readonly stops: StopList;
  /** Fires when the node is stopped during its start. */
  readonly signal: AbortSignal;
  /** Tells those who wait for the node that a step of its start begins. */
  readonly begin: (step: StartStep) => Promise<void>;
};
