/** Kills, pauses and restarts Skein or the container runtime, with or without systemd. */

import { existsSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import {
  isPaused,
  killProcess,
  pauseProcess,
  resumeProcess,
  signalProcess,
  waitGone,
} from '../../../../faults/signals.ts';
import { systemctl } from '../../../../faults/units.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import type { Action, Preparation } from './action.ts';
import {
  type Daemon,
  describeDaemon,
  describeSkein,
  findRuntime,
  requireNoDependents,
  reviveDaemon,
} from './daemon.ts';

/** `docker` is the node's runtime, whichever it is: earlier releases know no other word for it. */
export type ProcessRequest = { readonly process: 'skein' | 'docker' };

/** A daemon that takes longer to stop is killed, as systemd does with Skein. */
const STOP_DEADLINE_MS = 40_000;

export const kill: Action<ProcessRequest, Daemon> = {
  prepare: daemonToStop,
  async strike(daemon) {
    await requireRunning(signalProcess(daemon.id, 'SIGKILL'));
    // Stop the unit before `RestartSec` has passed, so that systemd does not restart it. Stopping
    // it before the SIGKILL would let the process shut down cleanly.
    if ('units' in daemon) await systemctl('stop', '--no-block', ...daemon.units);
    const processesKilled = Number(await killProcess(daemon.id));
    return async () => ({ processesKilled });
  },
  undo: reviveDaemon,
};

export const pause: Action<ProcessRequest, Daemon> = {
  async prepare(request, preparation) {
    const daemon = await daemonOf(request, preparation);
    const { pid } = daemon.id;
    // Also record a plain `kill -CONT`. It works even if the `undo` below cannot run, which needs
    // Node.js and Skein's files.
    const undo = ['busybox', 'kill', '-CONT', String(pid)] as const;
    await preparation.lease.change({ name: 'resume', apply: ['true'], undo, process: pid });
    return daemon;
  },
  async strike({ id }) {
    await requireRunning(pauseProcess(id));
    return async () => ({ processesPaused: Number(await isPaused(id)) });
  },
  undo: ({ id }) => resumeProcess(id),
};

/** `strike` only stops the daemon. The lease then ends, and `undo` starts the daemon again. */
export const restart: Action<ProcessRequest, Daemon & { readonly marker: string }> = {
  async prepare(request, preparation) {
    const marker = `${preparation.lease.directory}/stopping`;
    return { ...(await daemonToStop(request, preparation)), marker };
  },
  async strike(daemon) {
    await writeFile(daemon.marker, '');
    if ('units' in daemon) await systemctl('stop', '--no-block', ...daemon.units);
    else await requireRunning(signalProcess(daemon.id, 'SIGTERM'));
    const isGone = (await waitGone(daemon.id, STOP_DEADLINE_MS)) || (await killProcess(daemon.id));
    return async () => ({ processesRestarted: Number(isGone) });
  },
  async undo(daemon) {
    // Kill a process that is still stopping. `reviveDaemon` would see it running and not start it.
    if (existsSync(daemon.marker)) await killProcess(daemon.id);
    await reviveDaemon(daemon);
  },
};

async function daemonOf(request: ProcessRequest, preparation: Preparation): Promise<Daemon> {
  if (request.process === 'skein') return describeSkein(preparation);
  return describeDaemon({ pid: await findRuntime(preparation.node.runtime) });
}

async function daemonToStop(request: ProcessRequest, preparation: Preparation): Promise<Daemon> {
  const daemon = await daemonOf(request, preparation);
  const isContainerd = request.process === 'docker' && preparation.node.runtime.name !== 'docker';
  if (isContainerd && 'units' in daemon) await requireNoDependents(daemon.units);
  return daemon;
}

async function requireRunning(isSignalled: Promise<boolean>): Promise<void> {
  if (!(await isSignalled)) throw new SkeinError('command-failed', 'the process had exited before');
}
