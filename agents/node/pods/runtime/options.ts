/** The options of both runtimes. */

import type { Clock } from '../../../../src/lib/clock.ts';
import type { Random } from '../../../../src/lib/random.ts';

/** How a container's log is rotated. */
export type LogRotation = {
  /** The size at which a file is rotated. */
  readonly fileMib: number;
  /** Files kept, including the current one. */
  readonly files: number;
};

export type RuntimeOptions = {
  readonly socketPath: string;
  /** Longest wait for the first answer of a registry. Default 60 s. */
  readonly registryAnswerMs?: number;
  /** Default `LOG_ROTATION`. */
  readonly logRotation?: LogRotation;
  /** containerd writes the logs of containers below `pods` in this directory. Default /var/log. */
  readonly logRoot?: string;
  /** The FIFOs of commands on containerd are made in this directory. Default `EXEC_ROOT`. */
  readonly execRoot?: string;
  /** Default: the machine's. Its timers keep the process alive for containerd, whose connection does not. */
  readonly clock?: Clock;
  readonly random?: Random;
};

export const EXEC_ROOT = '/run/skein-execs';

/** Each node has its own directory, because a node releases all commands that it finds there. */
export const execRootOf = (nodeName: string): string => `${EXEC_ROOT}/${nodeName}`;

/** As a kubelet's: 5 files of 10 MiB for each container. */
export const LOG_ROTATION: LogRotation = { fileMib: 10, files: 5 };

/**
 * Docker times out by itself after about 15 s without a connection. Its first progress line needs
 * three or more requests, each of which may take seconds on a slow link.
 */
export const REGISTRY_ANSWER_MS = 60_000;
/** A pull without progress for this long is aborted. */
export const PULL_STALL_MS = 120_000;
