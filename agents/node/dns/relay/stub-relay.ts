/** Runs the relay as a daemon, while there are stub domains or servers to ask in order. */

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { fileURLToPath } from 'node:url';
import { sleep } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { VERSION } from '../../../../src/lib/version.ts';
import { Daemon } from '../../common/daemon.ts';
import type { Upstream } from '../unbound-config.ts';
import { relayedZones, routeKey, routesOf } from './routes.ts';

type Forwards = ReadonlyMap<string, readonly Upstream[]>;

export type Relayed = {
  /**
   * The forwards to configure in Unbound. While the relay does not listen, they name the real
   * servers.
   */
  readonly forwards: Forwards;
  readonly problem?: string;
};

const PROGRAM = fileURLToPath(new URL('./relay-main.ts', import.meta.url));
const NODE_FLAGS = ['--max-semi-space-size=1', '--v8-pool-size=1'];
const START = { attempts: 100, pauseMs: 100 };
const PROBE_MS = 1000;

/** Calls must not overlap. */
export class StubRelay {
  readonly #daemon: Daemon;
  readonly #clock: Clock;
  #isReady = false;

  /** See `Daemon` for `runDirectory`. */
  constructor(clock: Clock, runDirectory?: string) {
    this.#daemon = new Daemon('dns-relay', runDirectory);
    this.#clock = clock;
  }

  /** Starts, adopts or stops the relay for the zones of `forwards` that need it. */
  async sync(forwards: Forwards, sequentialZones: ReadonlySet<string>): Promise<Relayed> {
    const zones = relayedZones(forwards, sequentialZones);
    const routes = routesOf(zones);
    const last = [...routes.values()].at(-1)?.listener;
    if (last === undefined) {
      if (existsSync(this.#daemon.directory)) await this.remove();
      return { forwards };
    }
    const args = [...NODE_FLAGS, PROGRAM, ...zones.map((zone) => JSON.stringify(zone))];
    // With the version in the command, the relay of an earlier release is replaced instead of
    // adopted.
    const command = { program: process.execPath, package: 'nodejs', args, env: { VERSION } };
    if ((await this.#daemon.ensure(command)) === 'started') this.#isReady = await this.#await(last);
    else this.#isReady ||= await accepts(last);
    if (!this.#isReady) {
      const problem = `the relay for stub domains and "policy sequential" does not run: ${this.#daemon.lastOutput()}`;
      return { forwards, problem };
    }
    const relayed = new Map(forwards);
    const listenerOf = (group: readonly Upstream[]) =>
      routes.get(routeKey(group))?.listener ?? group;
    for (const [zone, groups] of zones) relayed.set(zone, groups.flatMap(listenerOf));
    return { forwards: relayed };
  }

  /** Stops the relay. Idempotent. */
  remove(): Promise<void> {
    return this.#daemon.stop();
  }

  async #await(listener: Upstream): Promise<boolean> {
    for (let attempt = 0; attempt < START.attempts; attempt++) {
      await sleep(START.pauseMs, this.#clock);
      if (await accepts(listener)) return true;
    }
    return false;
  }
}

async function accepts({ address, port }: Upstream): Promise<boolean> {
  const socket = connect(port, address);
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(PROBE_MS) });
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
