/** What every service of a node is given. */

import type { EventEmitter } from 'node:events';
import type { NodeAgentDeps } from '../../agents/node/common/node-agent.ts';
import type { NodeAgents } from '../../agents/node/index.ts';
import type { OpenRuntime } from '../../agents/node/pods/runtime/open-runtime.ts';
import type { StreamsFor } from '../api/streams/endpoints.ts';
import type { Evidence } from '../contracts/node-health.ts';
import type { StartStep } from '../control/start-progress.ts';
import type { ClusterSettings, DataPaths } from '../data-directory/data-dir.ts';
import type { Feature } from '../extension/feature.ts';
import type { ShutdownComponents } from '../host/shutdown/graceful-shutdown.ts';
import type { Clock } from '../lib/clock.ts';
import type { SkeinError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { Registry } from '../lib/metrics.ts';
import type { Random } from '../lib/random.ts';
import type { NodeConfig, SettingKey } from '../settings/settings.ts';
import type { Store, StoreReader } from '../store/types.ts';
import type { ClusterCore } from './cluster-core.ts';
import type { StopList } from './stop-list.ts';

/** Common dependencies of all services. */
export type Shared = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly metrics: Registry;
  /** What the node's components have observed of its health. */
  readonly evidence: Evidence;
  /** Emits `lost` when the host loses a link, an address or a route. */
  readonly links: EventEmitter;
  /** Warning about the node's own priority; see raiseOwnPriority. */
  readonly priorityProblem: string | undefined;
};

/**
 * A replacement for everything that a replica does to its machine: containers, network and volumes.
 */
export type Simulation = {
  createAgents(deps: NodeAgentDeps): NodeAgents;
  readonly streamsFor: StreamsFor;
  /** Tells whether the machine of a silent node still answers. */
  readonly probeHost: (node: string) => Promise<boolean>;
};

/** The parts of a node up to and including its store. The services are started on top of these. */
export type NodeContext<Core = ClusterCore> = OpenRuntime & {
  readonly core: Core;
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  readonly shared: Shared;
  /** Each service is added as soon as it needs to be stopped. */
  readonly stops: StopList;
  /** Fires when the node is stopped during its start. */
  readonly signal: AbortSignal;
  /** Records that a step of the start begins, for commands that wait for the node. */
  readonly begin: (step: StartStep) => Promise<void>;
  /** Default: the real node agents. */
  readonly simulation?: Simulation;
};

/** The part of the core that a worker has too. Its store is a partial copy. */
export type CommonCore = Pick<
  ClusterCore,
  'mesh' | 'actors' | 'inbox' | 'site' | 'nodeAddresses'
> & {
  readonly cluster: ClusterSettings;
  readonly store: StoreReader & Pick<Store, 'readBarrier'>;
};

/** What a role is started with, once the node has its data directory. */
export type Starting = Omit<NodeContext, 'core'> & {
  /** Settings that were set explicitly. */
  readonly given: ReadonlySet<SettingKey>;
  readonly features: readonly Feature[];
  /** Join token for the first start. */
  readonly token?: string;
  readonly onRemoved: (error: SkeinError) => void;
  /** Called when the node must stop without touching its pods. */
  readonly onFatal: (error: Error) => void;
};

export type RunningParts = Pick<ShutdownComponents, 'pods' | 'addresses' | 'transferLeadership'> &
  Pick<ClusterCore, 'detectedAddresses'>;

/** Replica or worker. Each is a module of its own, so that a worker does not load a replica's code. */
export type NodeRole = {
  /** The table by which the process's event loops watch each other. */
  readonly beats: SharedArrayBuffer;
  /** Shrinks the heaps of its threads. Never rejects. */
  readonly releaseHeaps: () => Promise<void>;
  start(starting: Starting): Promise<RunningParts>;
};
