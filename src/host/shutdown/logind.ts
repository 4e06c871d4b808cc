/** Delays a shutdown through systemd-logind (org.freedesktop.login1(5)), with systemd's own programs. */

import { existsSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { sleep } from '../../lib/async.ts';
import { backoffMs } from '../../lib/backoff.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { runCommand } from '../../lib/linux/command.ts';
import { type RunningProgram, startProgram } from '../../lib/linux/program.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';

export type InhibitorComponents = {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Called with logind's PreparingForShutdown, at the start and whenever it may have changed. */
  readonly onPreparing: (isPreparing: boolean) => void;
};

/** A delay lock, held from the start. */
export interface Inhibitor {
  /** Lets the shutdown go on. */
  release(): void;
  /** Takes the lock again. */
  take(): void;
}

const BUS_SOCKET = '/run/dbus/system_bus_socket';
const MANAGER = [
  'org.freedesktop.login1',
  '/org/freedesktop/login1',
  'org.freedesktop.login1.Manager',
];
const MATCH = `type='signal',interface='org.freedesktop.login1.Manager',member='PrepareForShutdown'`;
/**
 * Of logind's drop-ins, the last by name wins. `zz-` sorts after the drop-in of
 * unattended-upgrades, which sets 30 s.
 */
const DROP_IN = '/run/systemd/logind.conf.d/zz-skein.conf';
const RETRY = { initialMs: 1_000, maxMs: 300_000 };
/**
 * While a shutdown is being prepared, logind is also polled at this interval. A missed cancellation
 * would otherwise leave the node drained forever.
 */
const PREPARING_POLL_MS = 5_000;
/** logind does not confirm a reload, so its setting is polled until the new value appears. */
const RELOAD_POLL_MS = 250;
const RELOAD_MS_MAX = 5_000;
const ERROR_CHARACTERS_MAX = 500;

/**
 * Holds a lock that delays a shutdown by up to `delayMs`, until `signal` fires. Without D-Bus it
 * does nothing.
 */
export function inhibitShutdown(
  components: InhibitorComponents,
  { delayMs, signal }: { readonly delayMs: number; readonly signal: AbortSignal },
): Inhibitor {
  let held: AbortController | undefined;
  const take = (): void => {
    if (held !== undefined || !existsSync(BUS_SOCKET)) return;
    held = new AbortController();
    const either = AbortSignal.any([signal, held.signal]);
    void keepRunning(components, either, async () => {
      await raiseDelay(components, delayMs, either);
      return startLock();
    });
  };
  take();
  if (held) void keepRunning(components, signal, async () => startMonitor(components, signal));
  return {
    take,
    release() {
      held?.abort();
      held = undefined;
    },
  };
}

/** Removes our drop-in, so that logind's own delay applies again. Rejects with command-failed. */
export async function removeInhibitDelay(): Promise<void> {
  if (!existsSync(DROP_IN)) return;
  await rm(DROP_IN);
  await reloadLogind();
}

/**
 * Takes the lock, which lasts as long as `cat` runs. `cat` reads a pipe from this process, so the
 * lock is released when this process ends.
 */
function startLock(): RunningProgram {
  const lock = ['--what=shutdown', '--mode=delay', '--who=Skein', '--why=Stopping pods'];
  return startHelper('systemd-inhibit', [...lock, 'cat']);
}

/**
 * Starts `busctl monitor`, and reads PreparingForShutdown whenever it prints anything. That
 * includes its first line, since a shutdown may have begun before the monitor was listening.
 */
function startMonitor(
  { clock, log, onPreparing }: InhibitorComponents,
  signal: AbortSignal,
): RunningProgram {
  const args = ['--pdeathsig', 'KILL', 'busctl', 'monitor', `--match=${MATCH}`];
  const monitor = startHelper('setpriv', args);
  let reading = Promise.resolve();
  let isQueued = false;
  let isPreparing = false;
  let poll: Timer | undefined;
  const read = (): void => {
    if (isQueued || signal.aborted) return;
    isQueued = true;
    reading = reading.then(async () => {
      isQueued = false;
      try {
        isPreparing = (await property('PreparingForShutdown')) === true;
        onPreparing(isPreparing);
      } catch (error) {
        log.debug({ error: messageOf(error) }, 'logind did not answer');
      }
      poll?.cancel();
      if (isPreparing) poll = clock.after(PREPARING_POLL_MS, read);
    });
  };
  monitor.stdout.on('data', read);
  monitor.stderr.on('data', read);
  return monitor;
}

function startHelper(file: string, args: readonly string[]): RunningProgram {
  const helper = startProgram(file, args, { ownGroup: true, endsWithOutput: true });
  helper.stdout.resume();
  return helper;
}

/** Starts a helper again whenever it ends, and kills it when `signal` fires. Never rejects. */
async function keepRunning(
  { clock, random, log }: InhibitorComponents,
  signal: AbortSignal,
  start: () => Promise<RunningProgram>,
): Promise<void> {
  for (let attempt = 0; !signal.aborted; attempt++) {
    const problem = await start().then((helper) => outputAtEnd(helper, signal), messageOf);
    if (signal.aborted) return;
    log[attempt === 0 ? 'info' : 'debug']({ problem }, 'logind cannot delay a shutdown for now');
    await sleep(backoffMs(attempt, RETRY, random), clock, signal).catch(() => {});
  }
}

async function outputAtEnd(helper: RunningProgram, signal: AbortSignal): Promise<string> {
  let output = '';
  helper.stderr.on('data', (chunk: Buffer) => {
    output = `${output}${chunk}`.slice(-ERROR_CHARACTERS_MAX);
  });
  if (signal.aborted) helper.kill();
  signal.addEventListener('abort', helper.kill);
  await helper.ended;
  signal.removeEventListener('abort', helper.kill);
  return output.trim();
}

/** Makes InhibitDelayMaxSec at least `delayMs`, or warns. Rejects if logind does not answer. */
async function raiseDelay(
  { clock, log }: InhibitorComponents,
  delayMs: number,
  signal: AbortSignal,
): Promise<void> {
  const isEnough = async () => Number(await property('InhibitDelayMaxUSec')) >= delayMs * 1000;
  if (await isEnough()) return;
  const setting = `InhibitDelayMaxSec=${Math.ceil(delayMs / 1000)}`;
  let problem = 'another file overrides it: see systemd-analyze cat-config systemd/logind.conf';
  try {
    await mkdir(dirname(DROP_IN), { recursive: true });
    await writeFile(DROP_IN, `# Skein stops its pods before a shutdown.\n[Login]\n${setting}\n`);
    await reloadLogind();
    for (let ms = 0; ms < RELOAD_MS_MAX; ms += RELOAD_POLL_MS) {
      if (await isEnough()) return;
      await sleep(RELOAD_POLL_MS, clock, signal);
    }
  } catch (error) {
    signal.throwIfAborted();
    problem = messageOf(error);
  }
  log.warn({ file: DROP_IN, problem }, `--shutdown-grace-period needs logind's ${setting}`);
}

async function reloadLogind(): Promise<void> {
  const unit = 'systemd-logind.service';
  const pid = await runCommand('systemctl', ['show', '--value', '--property=MainPID', unit]);
  if (Number(pid) > 0) await runCommand('systemctl', ['kill', '--signal=HUP', unit]);
}

async function property(name: string): Promise<unknown> {
  const text = await runCommand('busctl', ['--json=short', 'get-property', ...MANAGER, name]);
  return (JSON.parse(text) as { readonly data?: unknown }).data;
}
