/** Translates Docker's description of a container. Pure. */

import type Docker from 'dockerode';
import { type Clock, fromMachineMs } from '../../../../../src/lib/clock.ts';
import type { ContainerInspection, RuntimeContainerState } from '../../ports.ts';
import { limitsIn } from './docker-limits.ts';
import type { BindOptions } from './docker-request.ts';

/** Maps Docker's seven states to the three of `RuntimeContainerState`. */
export function stateOf(state: string): RuntimeContainerState {
  if (state === 'running' || state === 'paused' || state === 'restarting') return 'running';
  return state === 'created' ? 'created' : 'exited';
}

/**
 * From the response to GET /containers/{id}/json. The start and the end are converted to the time
 * of `clock`. The creation time is not, since it orders containers and their log entries.
 */
export function inspectionOf(info: Docker.ContainerInspectInfo, clock: Clock): ContainerInspection {
  const { State, Config, HostConfig } = info;
  // 0 stands for "not yet", and must stay 0.
  const converted = (stampMs: number) => stampMs && fromMachineMs(clock, stampMs);
  const startedAtMs = converted(timeMs(State.StartedAt));
  const finishedAtMs = converted(timeMs(State.FinishedAt));
  return {
    id: info.Id,
    labels: Config.Labels ?? {},
    state: stateOf(State.Status),
    pid: State.Pid,
    exitCode: State.ExitCode,
    oomKilled: State.OOMKilled,
    error: State.Error,
    imageId: info.Image,
    tty: Config.Tty ?? false,
    hasRecursiveMounts: (HostConfig.Mounts ?? []).some(
      (mount) => (mount.BindOptions as BindOptions | undefined)?.ReadOnlyForceRecursive,
    ),
    limits: limitsIn(HostConfig),
    createdAtMs: timeMs(info.Created),
    startedAtMs,
    // For a process that exits at once, FinishedAt may be before StartedAt.
    finishedAtMs: finishedAtMs === 0 ? 0 : Math.max(startedAtMs, finishedAtMs),
    kept: {
      name: info.Name.replace(/^\//, ''),
      image: Config.Image,
      logPath: info.LogPath,
      // dockerode's type lacks the storage driver's fields. The containerd store has none.
      layerPath: (info.GraphDriver?.Data as { UpperDir?: string } | undefined)?.UpperDir ?? '',
    },
  };
}

/** Parses a timestamp. Docker writes the year 1 for "never", which becomes 0. */
function timeMs(text: string): number {
  const ms = Date.parse(text);
  return Number.isNaN(ms) || ms < 0 ? 0 : ms;
}
