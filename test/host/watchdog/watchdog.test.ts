/** The pings of a process, against a model of systemd's timer, on virtual time. */

import t from 'tap';
import { Watchdog, watchdogLimitMs } from '../../../src/host/watchdog/watchdog.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const MINUTE = 60;

/** All times are in seconds. */
class Service {
  readonly watchdog: Watchdog;
  readonly warnings: string[] = [];
  /** True while the socket refuses notifications. */
  isDeaf = false;
  readonly #clock = new VirtualClock();
  /** The time that has passed while the main thread ran no timer. */
  #stalledMs = 0;
  #deadlineMs = Number.POSITIVE_INFINITY;
  #wasKilled = false;
  #consensusDueMs = Number.POSITIVE_INFINITY;

  constructor({ isStarted = true } = {}) {
    const clock = {
      nowMs: () => this.#nowMs,
      monotonicMs: () => this.#nowMs,
      after: this.#clock.after.bind(this.#clock),
      soon: this.#clock.soon,
    };
    const send = (first = '') => {
      if (this.isDeaf) throw new Error('EAGAIN');
      this.#wasKilled = this.isKilled;
      const limitMs = Number(/^WATCHDOG_USEC=(\d+)$/.exec(first)?.[1]) / 1000;
      this.#deadlineMs = limitMs === 0 ? Number.POSITIVE_INFINITY : this.#nowMs + limitMs;
    };
    const log = { ...silentLogger, warn: (_: object, text: string) => this.warnings.push(text) };
    const consensusOverdueMs = () => Math.max(0, this.#nowMs - this.#consensusDueMs);
    this.watchdog = new Watchdog({ clock, log, socket: { send }, consensusOverdueMs }, 60_000);
    if (isStarted) this.watchdog.onStarted();
    this.run(MINUTE);
  }

  get #nowMs(): number {
    return this.#clock.monotonicMs() + this.#stalledMs;
  }

  get isKilled(): boolean {
    return this.#wasKilled || !(this.#nowMs < this.#deadlineMs);
  }

  run(seconds: number): this {
    this.#clock.advance(seconds * 1000);
    return this;
  }

  /** Stalls the main thread from just before its next ping, which is the worst moment. */
  stallMain(seconds: number): this {
    this.#clock.advance((this.#clock.msToNext() ?? 1) - 1);
    this.#stalledMs += seconds * 1000;
    return this.run(0.001);
  }

  /** Stalls the consensus thread during `meanwhile`. */
  stallConsensus(meanwhile: (service: this) => void): this {
    this.#consensusDueMs = this.#nowMs;
    meanwhile(this);
    this.#consensusDueMs = Number.POSITIVE_INFINITY;
    return this;
  }
}

t.test('watchdog: a process whose loops turn is never restarted', async (t) => {
  t.notOk(new Service().run(600 * MINUTE).isKilled);
});

t.test('watchdog: a main thread that is stuck for a minute is restarted', async (t) => {
  t.notOk(new Service().stallMain(49).isKilled);
  t.ok(new Service().stallMain(MINUTE).isKilled);
});

t.test('watchdog: a stuck consensus thread is restarted, and named once', async (t) => {
  const stuckFor = (seconds: number) => new Service().stallConsensus((one) => one.run(seconds));
  t.notOk(stuckFor(49).run(MINUTE).isKilled);
  const stuck = new Service().run(1).stallConsensus((one) => one.run(70));
  t.ok(stuck.isKilled);
  t.match(stuck.warnings, { length: 1, 0: /consensus thread is stuck/ });
});

t.test('watchdog: a pause of both threads is not held against consensus', async (t) => {
  const paused = new Service().run(9).stallConsensus((one) => one.stallMain(45));
  t.notOk(paused.run(MINUTE).isKilled);
  t.same(paused.warnings, []);
});

t.test('watchdog: a start may stall for minutes, but not for ever', async (t) => {
  const starting = () => new Service({ isStarted: false }).run(60 * MINUTE);
  t.notOk(starting().stallMain(9 * MINUTE).isKilled);
  t.ok(starting().stallMain(10 * MINUTE).isKilled);
});

t.test('watchdog: a machine that has been slow gets more time, for a while', async (t) => {
  const slow = () => new Service().stallMain(20).run(MINUTE);
  t.notOk(slow().stallMain(3 * MINUTE).isKilled);
  const slowConsensus = new Service().stallConsensus((one) => one.run(20)).run(MINUTE);
  t.notOk(slowConsensus.stallConsensus((one) => one.run(3 * MINUTE)).isKilled);
  const [recovered, slowest] = [slow().run(10 * MINUTE), slow().stallMain(3 * MINUTE)];
  t.ok(recovered.stallMain(MINUTE).isKilled);
  t.ok(slowest.stallMain(10 * MINUTE).isKilled);
});

t.test('watchdog: a refused ping is logged once, and the next one counts', async (t) => {
  const service = new Service();
  service.isDeaf = true;
  service.run(30).isDeaf = false;
  t.notOk(service.run(10 * MINUTE).isKilled);
  t.same(service.warnings, ['EAGAIN']);
});

t.test('watchdog: a program that replaces the process need not ping', async (t) => {
  const service = new Service();
  service.watchdog.disarm();
  t.notOk(service.run(MINUTE).stallMain(600 * MINUTE).isKilled);
});

t.test('watchdog: only the main process of a service arms it', async (t) => {
  const infinity = '18446744073709551615';
  for (const [env, ppid, limitMs] of [
    [{ SYSTEMD_EXEC_PID: '7' }, 900, 60_000],
    [{ SYSTEMD_EXEC_PID: '6' }, 1, undefined],
    [{}, 1, 60_000],
    [{}, 6, undefined],
    [{ WATCHDOG_PID: '7', WATCHDOG_USEC: '5000000' }, 1, 5000],
    [{ WATCHDOG_PID: '6', WATCHDOG_USEC: '5000000' }, 1, undefined],
    [{ WATCHDOG_PID: '7', WATCHDOG_USEC: infinity }, 1, undefined],
  ] as const) {
    t.equal(watchdogLimitMs(env, { pid: 7, ppid }), limitMs, JSON.stringify([env, ppid]));
  }
});
