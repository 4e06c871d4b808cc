/** Has systemd restart this process when one of its event loops is stuck; see the README. */

import type { Clock, Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { NotifySocket } from './notify-socket.ts';

export type WatchdogComponents = {
  readonly clock: Clock;
  readonly log: Logger;
  readonly socket: Pick<NotifySocket, 'send'>;
  /** How long the beat of the consensus thread is overdue. Default: there is no such thread. */
  readonly consensusOverdueMs?: () => number;
};

/** How long an event loop may stand still, unless the unit sets `WatchdogSec`. */
const LIMIT_MS = 60_000;
/** The limit during the start, and the most that a slow machine gets. */
const LONG_LIMIT_MS = 600_000;
const PINGS_PER_LIMIT = 6;
/** After a stall, the limit is this multiple of the stall's length, for LONG_LIMIT_MS. */
const STALL_FACTOR = 10;
const CONSENSUS_STUCK =
  'the consensus thread is stuck; if that lasts, systemd restarts this process';

/** Starts the watchdog if this is the main process of a service that may notify systemd. */
export function maybeStartWatchdog(
  components: Omit<WatchdogComponents, 'socket'>,
  socket: NotifySocket | undefined,
): Watchdog | undefined {
  if (socket === undefined) return undefined;
  const limitMs = watchdogLimitMs({ ...process.env, ...socket.variables }, process);
  return limitMs === undefined ? undefined : new Watchdog({ ...components, socket }, limitMs);
}

/**
 * Returns the limit for a process with the variables `env` from systemd, or undefined if the
 * process must not use the watchdog. Pure.
 */
export function watchdogLimitMs(
  env: NodeJS.ProcessEnv,
  { pid, ppid }: { readonly pid: number; readonly ppid: number },
): number | undefined {
  // A node that a script of another service has started inherits that service's socket. systemd
  // would kill that service after the node's exit. Before version 248 systemd names no process.
  const mainPid = env['WATCHDOG_PID'] ?? env['SYSTEMD_EXEC_PID'];
  if (mainPid === undefined ? ppid !== 1 : Number(mainPid) !== pid) return undefined;
  const microseconds = Number(env['WATCHDOG_USEC']);
  if (!(microseconds > 0)) return LIMIT_MS;
  // `WatchdogSec=infinity` is 2^64 - 1.
  return Number.isSafeInteger(microseconds) ? microseconds / 1000 : undefined;
}

export class Watchdog {
  readonly #components: WatchdogComponents;
  readonly #limitMs: number;
  readonly #intervalMs: number;
  #timer: Timer | undefined;
  #isStarting = true;
  /** The longer limit that a recent stall has earned. */
  #extension = { limitMs: 0, untilMs: 0 };
  #lastOverdueMs = 0;
  /** The message of the last warning, so that a lasting problem is logged once. */
  #warned: string | undefined;

  /** Arms systemd's watchdog, with the long limit until `onStarted`. */
  constructor(components: WatchdogComponents, limitMs: number) {
    this.#components = components;
    this.#limitMs = limitMs;
    this.#intervalMs = limitMs / PINGS_PER_LIMIT;
    this.#tick(0);
  }

  /** Ends the start, whose synchronous steps may take minutes on a small board. */
  onStarted(): void {
    this.#isStarting = false;
  }

  /** Turns systemd's watchdog off, for a program that replaces this one and may not ping. */
  disarm(): void {
    this.#timer?.cancel();
    this.#warn(this.#send('WATCHDOG_USEC=0'));
  }

  /** `lateMs` is how long this thread has delayed the tick. */
  #tick(lateMs: number): void {
    const { clock, consensusOverdueMs } = this.#components;
    const nowMs = clock.monotonicMs();
    const dueMs = nowMs + this.#intervalMs;
    this.#timer = clock.after(this.#intervalMs, () => this.#tick(clock.monotonicMs() - dueMs));
    const overdueMs = consensusOverdueMs?.() ?? 0;
    // Only a stall that has ended shows a slow machine. One that lasts may be the stuck thread.
    const endedMs = overdueMs < this.#lastOverdueMs ? this.#lastOverdueMs : 0;
    this.#lastOverdueMs = overdueMs;
    this.#extendAfterStall(Math.max(lateMs, endedMs), nowMs);
    const longerMs = this.#isStarting ? LONG_LIMIT_MS : this.#extension.limitMs;
    // The consensus thread has used up a part of the limit. A limit of 0 would disarm the watchdog.
    const leftMs = Math.max(1, Math.ceil(Math.max(this.#limitMs, longerMs) - overdueMs));
    // A pause of the whole process delays both threads, and this thread may be the first to wake.
    const warning = overdueMs - lateMs >= this.#intervalMs ? CONSENSUS_STUCK : undefined;
    this.#warn(this.#send(`WATCHDOG_USEC=${leftMs * 1000}`, 'WATCHDOG=1') ?? warning);
  }

  #extendAfterStall(stallMs: number, nowMs: number): void {
    const limitMs = Math.min(LONG_LIMIT_MS, stallMs * STALL_FACTOR);
    if (limitMs < this.#extension.limitMs && nowMs < this.#extension.untilMs) return;
    this.#extension = { limitMs, untilMs: nowMs + LONG_LIMIT_MS };
  }

  /** Returns the reason if systemd has not taken the notification. */
  #send(...assignments: string[]): string | undefined {
    try {
      this.#components.socket.send(...assignments);
      return undefined;
    } catch (error) {
      return messageOf(error);
    }
  }

  #warn(message: string | undefined): void {
    if (message !== undefined && message !== this.#warned) this.#components.log.warn({}, message);
    this.#warned = message;
  }
}
