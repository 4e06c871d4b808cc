/** Decides whether a runtime's daemon that gives no answer may be restarted. Pure. */

import type { RuntimeName } from '../../../agents/node/pods/ports.ts';
import { backoffMs } from '../../lib/backoff.ts';
import { isRecord } from '../../lib/is-record.ts';
import { jsonOrUndefined } from '../../lib/json-or-undefined.ts';

export const unitOf = (name: RuntimeName): string => `${name}.service`;

/** The main process of the runtime's unit, as systemd and the kernel show it. */
export type RuntimeDaemon = {
  /** The states of its threads, one letter each (proc(5)). */
  readonly threadStates: string;
  /** Its command line. */
  readonly words: readonly string[];
  /** The text of Docker's configuration file. Undefined if there is no such file. */
  readonly configuration?: string | undefined;
  /** What containerd says against its configuration file, if it cannot load the file. */
  readonly complaint?: string | undefined;
  /** `KillMode` of the unit. */
  readonly killMode: string;
  /** The active services that systemd would restart together with the unit. */
  readonly dependents: readonly string[];
  readonly hasContainers: boolean;
};

export type RestartFacts = {
  readonly name: RuntimeName;
  /** Undefined unless the unit is active, and its process listens on the node's socket. */
  readonly daemon: RuntimeDaemon | undefined;
  readonly isDiskBroken: boolean;
  /** The times of the earlier restarts, oldest first. */
  readonly restartsMs: readonly number[];
  readonly nowMs: number;
};

/** A restart counts for the pause before the next one for this long. */
export const RESTART_MEMORY_MS = 24 * 3_600_000;
const PAUSE = { initialMs: 5 * 60_000, maxMs: 4 * 3_600_000 };
const DEFAULT_CONFIGURATION = '/etc/docker/daemon.json';

/** Returns why the daemon must not be restarted now, or undefined if a restart is safe. */
export function restartObstacle(facts: RestartFacts): string | undefined {
  const { name, daemon, isDiskBroken, restartsMs, nowMs } = facts;
  if (isDiskBroken) return "this node's disk does not work, which a restart cannot fix";
  if (daemon === undefined) return `its socket is not that of a running ${unitOf(name)}`;
  // SIGKILL does not end such a thread, and the new daemon would wait for the same device.
  if (daemon.threadStates.includes('D')) return 'it waits in the kernel, as for a hung disk';
  if (daemon.threadStates.includes('R')) return 'it is running or waits for a processor';
  const recentMs = restartsMs.filter((atMs) => nowMs - atMs < RESTART_MEMORY_MS);
  const pauseMs = backoffMs(recentMs.length - 1, PAUSE);
  if (nowMs - (recentMs.at(-1) ?? Number.NEGATIVE_INFINITY) < pauseMs) {
    return `the last restart was less than ${pauseMs / 60_000} minutes ago`;
  }
  return lossOf(name, daemon);
}

/** Returns the path of the file that a Docker with this command line reads at its start. */
export function configurationPathOf(words: readonly string[]): string {
  const at = words.findLastIndex((word) => /^--config-file(=|$)/.test(word));
  if (at < 0) return DEFAULT_CONFIGURATION;
  return /=(.*)/.exec(words[at] ?? '')?.[1] ?? words[at + 1] ?? DEFAULT_CONFIGURATION;
}

/**
 * Returns what a restart would destroy. The old daemon is killed and stops nothing, so only the
 * settings of the next daemon count: without live-restore Docker kills the containers that it finds.
 * containerd always takes them over.
 */
function lossOf(name: RuntimeName, daemon: RuntimeDaemon): string | undefined {
  const { words, configuration, complaint, killMode, dependents, hasContainers } = daemon;
  if (complaint !== undefined) return `it would not start again: ${complaint}`;
  const path = configurationPathOf(words);
  const settings = jsonOrUndefined(configuration?.trim() || '{}');
  if (!isRecord(settings)) return `it would not start again, because ${path} is no JSON object`;
  if (dependents.length > 0) return `systemd would also restart ${dependents.join(', ')}`;
  if (!hasContainers) return undefined;
  const hasFlag = words.some((word) => /^--live-restore(=(1|t|true))?$/i.test(word));
  if (name === 'docker' && !hasFlag && settings['live-restore'] !== true) {
    return `its containers would end; set "live-restore": true in ${path}`;
  }
  if (killMode === 'process') return undefined;
  return `systemd may kill its containers; set KillMode=process in ${unitOf(name)}`;
}
