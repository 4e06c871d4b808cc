/** Reads a container's terminated state: exit code, OOM kill and termination message. */

import { chmod, mkdir, open, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { sleep } from '../../../../src/lib/async.ts';
import type { Pod } from '../../../common/kinds.ts';
import { withTimeout } from '../common/deadlines.ts';
import { LABEL } from '../common/labels.ts';
import type { AnyContainer } from '../common/pod-spec.ts';
import { containerSpec } from '../common/pod-spec.ts';
import type { PodSettings } from '../common/settings.ts';
import type { PodServices } from '../deps.ts';
import type { ContainerInspection, RuntimeMount } from '../ports.ts';
import type { ContainerExit } from '../state/containers.ts';

const MESSAGE_BYTES_MAX = 4096;
const LOG_LINES_MAX = 80;
const LOG_BYTES_MAX = 2048;

/** A container that the runtime reports as exited. */
export type ExitedRun = {
  readonly name: string;
  readonly info: ContainerInspection;
  /** The agent stopped it. Default false. */
  readonly stopped?: boolean;
};

/** The exit code of a process that got SIGKILL. */
export const SIGKILL_EXIT_CODE = 137;
/** The termination reason that containerd gives to a container that it finds dead when it starts. */
export const FOUND_DEAD = 'Unknown';
/** Docker may set OOMKilled this long after it reported the exit. */
const OOM_FLAG_DELAY_MS = 1_000;
const OOM_POLL_MS = 50;

const TERMINATION_LOG = '/dev/termination-log';

/** Makes sure that a run which the runtime reports as ended, or has forgotten, is really over. */
export function endRun(
  { groups, clock }: PodServices,
  { metadata }: Pod,
  id: string,
  signal: AbortSignal,
): Promise<void> {
  return withTimeout('groups', { clock, signal }, () =>
    groups.killLeftovers(metadata.uid ?? '', id),
  );
}

/** The exit of a run, with its reason and termination message. Calls `endRun` first. */
export async function exitOf(
  services: PodServices,
  pod: Pod,
  { name, info, stopped = false }: ExitedRun,
  signal: AbortSignal,
): Promise<ContainerExit> {
  const { clock } = services;
  const { id, exitCode, startedAtMs, finishedAtMs } = info;
  await endRun(services, pod, id, signal);
  if (startedAtMs === 0) {
    // Created, but never started.
    return {
      containerId: id,
      exitCode: exitCode || 128,
      reason: 'ContainerCannotRun',
      ...(info.error ? { message: info.error } : {}),
      startedAtMs: 0,
      finishedAtMs: finishedAtMs || clock.nowMs(),
    };
  }
  const { uid = '' } = pod.metadata;
  const oomKilled = await wasOomKilled(services, uid, { info, stopped }, signal);
  const failure = info.wasFoundDead ? FOUND_DEAD : 'Error';
  const reason = oomKilled ? 'OOMKilled' : exitCode === 0 ? 'Completed' : failure;
  const message = await terminationMessage(services, pod, name, info, signal).catch(() => '');
  return {
    containerId: id,
    exitCode,
    reason,
    ...(message ? { message } : {}),
    startedAtMs,
    finishedAtMs: finishedAtMs || clock.nowMs(),
  };
}

async function terminationMessage(
  services: PodServices,
  pod: Pod,
  name: string,
  info: ContainerInspection,
  signal: AbortSignal,
): Promise<string> {
  const restartCount = Number(info.labels[LABEL.restartCount] ?? 0);
  const path = terminationLogPath(services.settings, pod, name, restartCount);
  const text = await tail(path);
  if (text !== '') return text;
  const policy = containerSpec(pod, name)?.terminationMessagePolicy;
  if (policy !== 'FallbackToLogsOnError' || info.exitCode === 0) return '';
  return withTimeout('logsTail', { clock: services.clock, signal }, async (inner) => {
    const logs = await services.runtime.logs(info.id, { tailLines: LOG_LINES_MAX }, inner);
    const chunks: Uint8Array[] = [];
    for await (const chunk of logs) chunks.push(chunk);
    return Buffer.concat(chunks).subarray(-LOG_BYTES_MAX).toString('utf8');
  });
}

async function tail(path: string): Promise<string> {
  const file = await open(path, 'r').catch(() => undefined);
  if (file === undefined) return '';
  try {
    const { size } = await file.stat();
    const { buffer, bytesRead } = await file.read(
      Buffer.alloc(MESSAGE_BYTES_MAX),
      0,
      MESSAGE_BYTES_MAX,
      Math.max(0, size - MESSAGE_BYTES_MAX),
    );
    return buffer.subarray(0, bytesRead).toString('utf8');
  } finally {
    await file.close();
  }
}

/**
 * True if the container was OOM-killed. Docker's own flag misses a kill right after the start, so
 * other sources are checked too.
 * With cgroup v2 the pod cgroup counts OOM kills, but the exit of another container or a restart of
 * the agent may have consumed the count. With v1 the counter disappears with the container. So the
 * kernel's log is read as well. That log is rate-limited, so in v1 the runtime is also polled.
 * `stopped` means that the agent stopped the container. That explains a SIGKILL, unless both the
 * count and the log show an OOM kill.
 */
export async function wasOomKilled(
  services: Pick<PodServices, 'groups' | 'runtime' | 'clock'>,
  podUid: string,
  end: { readonly info: ContainerInspection; readonly stopped: boolean },
  signal: AbortSignal,
): Promise<boolean> {
  const { groups, runtime, clock } = services;
  const { info, stopped } = end;
  // Always consumes the counter, so that this kill is not attributed to the next exit.
  const kills = await groups.oomKills(podUid, info.id);
  if (info.oomKilled) return true;
  if (info.exitCode !== SIGKILL_EXIT_CODE) return false;
  if (stopped) return Boolean(kills) && groups.hasLoggedOomKill(info.id);
  if (kills || (await groups.hasLoggedOomKill(info.id))) return true;
  if (kills !== undefined) return false;
  if (info.limits.memoryBytes === 0 || clock.nowMs() - info.finishedAtMs > OOM_FLAG_DELAY_MS)
    return false;
  const untilMs = clock.monotonicMs() + OOM_FLAG_DELAY_MS;
  while (clock.monotonicMs() < untilMs) {
    await sleep(OOM_POLL_MS, clock, signal);
    const now = await withTimeout('inspect', { clock, signal }, (inner) =>
      runtime.inspect(info.id, inner),
    );
    if (now === undefined) return false;
    if (now.oomKilled) return true;
  }
  return false;
}

/** Creates an empty, world-writable file for terminationMessagePath and returns its mount. */
export async function terminationMount(
  settings: PodSettings,
  pod: Pod,
  spec: AnyContainer,
  restartCount: number,
): Promise<RuntimeMount> {
  const path = terminationLogPath(settings, pod, spec.name, restartCount);
  await mkdir(join(path, '..'), { recursive: true, mode: 0o755 });
  await writeFile(path, '');
  await chmod(path, 0o666);
  const containerPath = spec.terminationMessagePath || TERMINATION_LOG;
  return { hostPath: path, containerPath, readOnly: false };
}

/** The host path of one run's termination log. */
function terminationLogPath(
  settings: PodSettings,
  pod: Pod,
  container: string,
  restartCount: number,
): string {
  const uid = pod.metadata.uid ?? '';
  return join(settings.root, 'pods', uid, 'containers', container, `${restartCount}.log`);
}
