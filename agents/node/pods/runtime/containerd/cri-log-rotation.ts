/**
 * Rotates the log of one running container. containerd goes on writing to a renamed file until it
 * is told to open the path again, so no line is lost at any step.
 */

import { watch } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { sleep, withDeadline } from '../../../../../src/lib/async.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import { ifMissing } from '../../../../../src/lib/missing-files.ts';
import { ContainerState } from '../../plugins/generated/cri.generated.ts';
import type { LogRotation } from '../options.ts';
import { type Cri, call, callUnlessAbsent } from './cri.ts';
import { shiftLog } from './cri-log-files.ts';

export type RotationDeps = {
  readonly cri: Cri;
  readonly clock: Clock;
  /** Runs `work` while nothing else changes the files of this log. */
  readonly locked: (logPath: string, work: () => Promise<void>) => Promise<void>;
};

/** The shortest time between two checks of a log. A file may exceed its limit by so much output. */
const CHECK_MS = 1_000;
const CALL_MS = 30_000;
const MIB = 1024 ** 2;

/**
 * Resolves when the signal fires, or the container is found not to run. A container that writes
 * nothing causes no work. A failed step is tried again.
 */
export async function rotateWhileRunning(
  deps: RotationDeps,
  { id, rotation }: { readonly id: string; readonly rotation: LogRotation },
  signal: AbortSignal,
): Promise<void> {
  let logPath: string | undefined;
  while (!signal.aborted) {
    let change: Change | undefined;
    try {
      logPath ??= await runningLogOf(deps, id, signal);
      if (!logPath) return;
      // Watch first, so that a write during the check causes another check.
      change = nextChange(dirname(logPath), signal);
      await rotateIfDue(deps, { id, logPath, rotation }, signal);
      await change.seen;
    } catch {
      // containerd is down, or the container has just exited. The next round finds out which.
      logPath = undefined;
    }
    change?.close();
    await sleep(CHECK_MS, deps.clock, signal).catch(() => {});
  }
}

async function runningLogOf({ cri, clock }: RotationDeps, id: string, signal: AbortSignal) {
  const what = 'inspecting the container';
  const answer = await withDeadline(
    (inner) =>
      callUnlessAbsent(what, inner, (one) => cri.runtime.containerStatus({ containerId: id }, one)),
    { deadlineMs: CALL_MS, what, clock, signal },
  );
  const status = answer?.status;
  return status?.state === ContainerState.CONTAINER_EXITED ? undefined : status?.logPath;
}

async function rotateIfDue(
  { cri, clock, locked }: RotationDeps,
  { id, logPath, rotation }: { id: string; logPath: string; rotation: LogRotation },
  signal: AbortSignal,
): Promise<void> {
  let isOpen = true;
  await locked(logPath, async () => {
    // The exit has been handled, and nothing would make a current file after another shift.
    signal.throwIfAborted();
    // The file is missing if a rotation was interrupted, or if somebody has deleted it.
    const found = await stat(logPath).catch(ifMissing(undefined));
    isOpen = found !== undefined && found.size < rotation.fileMib * MIB;
    if (found && !isOpen) await shiftLog(logPath, rotation.files);
  });
  if (isOpen) return;
  const what = 'reopening the log';
  await withDeadline(
    (inner) => call(what, inner, (one) => cri.runtime.reopenContainerLog({ containerId: id }, one)),
    { deadlineMs: CALL_MS, what, clock, signal },
  );
}

type Change = { readonly seen: Promise<unknown>; close(): void };

/** `seen` resolves at the first change in the directory, or when the signal fires. */
function nextChange(directory: string, signal: AbortSignal): Change {
  try {
    const watcher = watch(directory, { signal, persistent: false }, () => watcher.close());
    const seen = new Promise((resolve) => watcher.on('close', resolve).on('error', resolve));
    return { seen, close: () => watcher.close() };
  } catch {
    // The directory is missing, or the machine has no inotify watch left. The caller polls then.
    return { seen: Promise.resolve(), close() {} };
  }
}
