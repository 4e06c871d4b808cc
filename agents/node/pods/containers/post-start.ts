/**
 * Runs a container's postStart hook at least once.
 *
 * The runtime does not know of hooks, and a pod's status may be outdated. So a marker file exists
 * from before the container's start until its hook has passed. An agent that adopts a container
 * with a marker runs the hook again. The file needs no fsync, because a crash of the machine also
 * ends the container.
 */

import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { messageOf } from '../../../../src/lib/errors.ts';
import { exists } from '../../../../src/lib/missing-files.ts';
import type { Pod } from '../../../common/kinds.ts';
import { podSubject } from '../common/events.ts';
import { type AnyContainer, podLabel, uidOf } from '../common/pod-spec.ts';
import type { PodSettings } from '../common/settings.ts';
import type { PodServices } from '../deps.ts';
import type { PostStartResult } from '../state/containers.ts';
import { type HookResult, type HookTarget, runHook } from './hooks.ts';

/** One run of a container. */
type Run = { readonly pod: Pod; readonly spec: AnyContainer; readonly restartCount: number };

/** Writes the marker, if the container has a hook. Must be called before the container starts. */
export async function markPostStartDue(settings: PodSettings, run: Run): Promise<void> {
  if (run.spec.lifecycle?.postStart === undefined) return;
  const path = markerPath(settings, run);
  await mkdir(dirname(path), { recursive: true, mode: 0o755 });
  await writeFile(path, '');
}

/** True if the run has a hook that has not passed yet. */
export async function isPostStartDue(settings: PodSettings, run: Run): Promise<boolean> {
  return run.spec.lifecycle?.postStart !== undefined && exists(markerPath(settings, run));
}

/** Runs the hook until it ends or the signal fires. Never rejects. */
export async function runPostStart(
  services: PodServices,
  target: HookTarget & Run,
  signal: AbortSignal,
): Promise<PostStartResult> {
  const { settings, events, log } = services;
  const { pod, spec } = target;
  const hook = spec.lifecycle?.postStart;
  if (hook === undefined) return 'passed';
  const result = await runHook(services, target, hook, signal).catch(
    (error: unknown): HookResult => ({ kind: 'failed', message: messageOf(error) }),
  );
  if (result.kind === 'passed') {
    // A marker that cannot be removed at worst makes the next agent repeat the hook.
    await rm(markerPath(settings, target), { force: true }).catch(() => {});
    return 'passed';
  }
  if (signal.aborted) return 'interrupted';
  const problem = result.message;
  log.info({ pod: podLabel(pod), container: spec.name, problem }, 'a postStart hook failed');
  // As upstream, the event omits the hook's output, which may contain secrets.
  events.record(podSubject(pod, spec.name), {
    type: 'Warning',
    reason: 'FailedPostStartHook',
    message: 'PostStartHook failed',
  });
  return 'failed';
}

function markerPath({ root }: PodSettings, { pod, spec, restartCount }: Run): string {
  return join(root, 'pods', uidOf(pod), 'containers', spec.name, `${restartCount}.post-start-due`);
}
