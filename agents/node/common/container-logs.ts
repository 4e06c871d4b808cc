/** The ports between the pod agent and a feature that keeps and searches the logs of containers. */

import type { ObjectMeta } from '../../common/kinds.ts';
import type { GiveUpWhile } from './volume-disk.ts';

/** One run of a pod's container, as a list of the runtime shows it. */
export type ContainerRun = {
  readonly id: string;
  readonly namespace: string;
  readonly pod: string;
  readonly podUid: string;
  readonly container: string;
  readonly restartCount: number;
  readonly createdAtMs: number;
  /** What `LogKeeper.namespaceUidOf` returned when the container was created. */
  readonly namespaceUid?: string | undefined;
  /** Undefined if the pod was deleted while the node was down, and had no checkpoint. */
  readonly metadata: ObjectMeta | undefined;
};

export type LoggedRun = ContainerRun & {
  /** The current file. Rotated ones lie beside it. */
  readonly logPath: string;
  /** Absent while the container runs. */
  readonly ended?: {
    readonly atMs: number;
    readonly exitCode: number;
    /** When the log was last written. A slow runtime writes it long after the end. */
    readonly loggedAtMs?: number;
    /** See `ContainerInspection.mayLackLastLines`. */
    readonly mayLackLastLines?: boolean;
  };
};

export type LogKeeper = {
  /**
   * Called when a container is created. By the time the container is removed, its namespace may
   * have been replaced by another with the same name.
   */
  namespaceUidOf(pod: Pick<ContainerRun, 'namespace' | 'pod' | 'podUid'>): string | undefined;
  /** Called before each attempt to remove a container. The removal goes on if it fails or is late. */
  keep(run: LoggedRun): Promise<void>;
  /**
   * Frees disk space by deleting kept logs. Called before a deleted volume, an image or a pod is
   * removed for lack of space.
   */
  readonly giveUpWhile: GiveUpWhile;
};

export type ContainerLogs = {
  /** Registers the node's only LogKeeper. Call it before the pod agent starts. */
  keepWith(keeper: LogKeeper): void;
  /** The containers of a namespace that the runtime has, and `isWanted` accepts. */
  list(
    namespace: string,
    isWanted: (run: ContainerRun) => boolean,
    signal: AbortSignal,
  ): Promise<LoggedRun[]>;
};

/** A symlink in the pod agent's directory. It leads to the kept logs, which lie beside the runtime's. */
export const keptLogsLink = (podsDirectory: string): string => `${podsDirectory}/kept-logs`;

/** Leads to the kept logs from before a change of the runtime, until they have been moved. */
export const formerLogsLink = (link: string): string => `${link}.former`;

/** The name of the folder that these links lead to. */
export const keptLogsName = (nodeName: string): string => `skein-logs-${nodeName}`;
