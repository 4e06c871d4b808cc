/** What a node offers to features. A feature reaches the node's parts through these types alone. */

import type { ControllerDeps } from '../../agents/cluster/common/controller.ts';
import type { NodeLiveness } from '../../agents/cluster/node-lifecycle/protocol.ts';
import type { ContainerLogs } from '../../agents/node/common/container-logs.ts';
import type { Members } from '../../agents/node/common/members.ts';
import type { NodeAgentDeps } from '../../agents/node/common/node-agent.ts';
import type { WatchRunningPods } from '../../agents/node/common/running-pods.ts';
import type { DiskUse } from '../../agents/node/pods/images/gc-policy.ts';
import type { PeerImages } from '../../agents/node/pods/images/peer-images.ts';
import type { Removal } from '../../agents/node/pods/images/removal.ts';
import type { ImageStore, StoredImage } from '../../agents/node/pods/images/store.ts';
import type { RuntimeChoice } from '../../agents/node/pods/runtime/open-runtime.ts';
import type { Inbox } from '../actors/messages/inbox.ts';
import type { OrderReceiver } from '../actors/orders/receiver.ts';
import type { OrderSender } from '../actors/orders/sender.ts';
import type { Authorizer } from '../api/auth/authorizer.ts';
import type { LiveKinds } from '../api/custom/live-kinds.ts';
import type { Listener } from '../api/http/listener.ts';
import type { Client } from '../client/types.ts';
import type { Consensus } from '../consensus/types.ts';
import type { ContainerStreams } from '../contracts/container-streams.ts';
import type { Journal } from '../contracts/journal.ts';
import type { CustomMetrics } from '../contracts/usage.ts';
import type { NodeStatusReport } from '../control/types.ts';
import type { SiteReport } from '../control/witness-types.ts';
import type { ClusterFile, ClusterSettings, DataPaths } from '../data-directory/data-dir.ts';
import type { Diagnostics } from '../diagnostics/index.ts';
import type { Keyring } from '../encryption/keyring.ts';
import type { CertificateFiles } from '../lib/certificate-files.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { Registry } from '../lib/metrics.ts';
import type { Random } from '../lib/random.ts';
import type { WorkerRecord } from '../membership/worker-records.ts';
import type { Mesh } from '../mesh/types.ts';
import type { NodeConfig } from '../settings/settings.ts';
import type { StoreState } from '../store/state.ts';
import type { Store, StoreReader } from '../store/types.ts';
import type { ObjectApiComponents } from './object-api-port.ts';

// The types of the host's parts, for features that pass such a part on.
export type { MeshLink } from '../../agents/node/common/members.ts';
export type { Answers, Findings } from '../diagnostics/types.ts';
export type { Listener, Members, NodeConfig, SiteReport };

/** `incarnation` differs after each start of the process. */
type Incarnate = { readonly incarnation: string };

/** The parts of a replica or worker that exist before its agents are created. */
export type NodeBasics = {
  readonly core: {
    readonly mesh: Mesh & Incarnate;
    readonly inbox: Inbox;
    /** On a worker, a partial copy. */
    readonly store: StoreReader & Pick<Store, 'readBarrier'>;
    readonly cluster: ClusterSettings;
  };
  readonly config: NodeConfig;
  readonly paths: DataPaths;
  readonly shared: {
    readonly clock: Clock;
    readonly random: Random;
    readonly log: Logger;
    readonly metrics: Registry;
  };
  /** What is added is stopped with the node, in reverse order. */
  readonly stops: { add(name: string, stop: () => Promise<void>): void };
};

/** A replica or worker. */
export type NodeHost = NodeBasics & {
  /** On a replica this client has unrestricted rights. */
  readonly client: Client;
  readonly agentDeps: NodeAgentDeps & { readonly members: Members };
  readonly orders: Pick<OrderReceiver, 'serve'>;
  readonly images: NodeImages;
  readonly pods: NodePods;
  /** The checks of `skein status`. A check with `why` fails; a check with `note` only warns. */
  health(): readonly { readonly check: string; readonly why: unknown; readonly note?: unknown }[];
};

export type ReplicaHost = NodeHost & {
  readonly core: {
    readonly store: Store;
    readonly state: StoreState;
    readonly cluster: ClusterFile;
    readonly consensus: Consensus;
    readonly keyring: Keyring;
  };
  readonly objects: ObjectApiComponents & { readonly kinds: LiveKinds };
  readonly authorizer: Authorizer;
  /** The certificate of `--tls-cert-file`; undefined without that flag. */
  readonly companyCertificate?: Pick<CertificateFiles, 'current'> | undefined;
  readonly journal: Journal;
  readonly diagnostics: Pick<Diagnostics, 'explain' | 'findings' | 'quorumFindings'>;
  /** How a program on this machine reaches this node's API. */
  readonly api: {
    readonly url: string;
    /** The CA certificates that are trusted now. They change during a rotation. */
    authorityPem(): string;
    /** The text of a kubeconfig that authenticates with `token`. */
    kubeconfig(token: string): string;
  };
  /** Resolves when the API server listens. */
  readonly apiServer: Promise<Pick<Listener, 'acceptPlain'>>;
  status(): NodeStatusReport;
  /** The logs, exec and ports of the pods of any node. */
  streamsOf(nodeName: string): ContainerStreams | undefined;
  /** Throws not-admitted if the peer is no worker. */
  workerOf(peer: string): WorkerRecord;
};

/** What controllers are created with. */
export type LeaderHost = {
  readonly deps: ControllerDeps;
  readonly orders: Pick<OrderSender, 'send'>;
  readonly customMetrics: CustomMetrics;
  /** The leader's view of the nodes, which is ahead of their Ready conditions. */
  readonly liveness: Pick<NodeLiveness, 'presenceOf'>;
};

/** The pods of this node. */
export type NodePods = {
  readonly streams: ContainerStreams;
  readonly logs: ContainerLogs;
  readonly runtime: RuntimeChoice;
  /** Resolves when the informers show every write that was committed before the call. */
  readBarrier(options: { readonly deadlineMs: number }): Promise<void>;
  /**
   * Sets the complete list of sandboxes whose pods are reported as not Ready, and are not probed.
   */
  holdDown(sandboxIds: ReadonlySet<string>): void;
  /** Loads the code that finds the pods' processes and network namespaces. */
  running(): Promise<WatchRunningPods>;
  /**
   * The bytes that can still be written to the volumes' disk before the data of a deleted volume
   * has to be discarded.
   */
  spareBytes(): Promise<number>;
};

/**
 * The images of one node; `error` is set if they are unknown. An image's `id` is the same on all
 * nodes.
 */
export type ImagesOfNode =
  | {
      readonly node: string;
      readonly images: readonly (Omit<StoredImage, 'configId'> & {
        readonly pinned?: boolean;
        /** Set only for a pinned image. */
        readonly architecture?: string | undefined;
      })[];
    }
  | { readonly node: string; readonly error: string };

/** The images of this node and of the others. The methods are documented in `ClusterImages`. */
export interface NodeImages {
  readonly imageStore: ImageStore;
  readonly nodes: PeerImages;
  readonly disk: (signal: AbortSignal) => Promise<DiskUse>;
  list(): Promise<readonly ImagesOfNode[]>;
  announce(names: readonly string[], signal: AbortSignal): Promise<void>;
  spread(name: string, node: string, anyArchitecture?: boolean): Promise<void>;
  removeAt(peer: string | undefined, name: string): Promise<Removal>;
}

/** The process of a witness, shared by all the clusters ("sites") that it serves. */
export type WitnessHost = {
  /** Its data directory. */
  readonly root: string;
  readonly clock: Clock;
  sites(): readonly SiteReport[];
};

/** One run of a witness for one cluster. */
export type WitnessSite = {
  readonly id: string;
  readonly mesh: Incarnate;
  readonly orders: Pick<OrderReceiver, 'serve'>;
};
