/** Machines whose wall clocks can be set, with the real comparison over an in-memory mesh. */

import { setImmediate as turn } from 'node:timers/promises';
import type { Clock } from '../../../src/lib/clock.ts';
import { silentLogger as log } from '../../../src/lib/logger.ts';
import { AgreedClock } from '../../../src/membership/clocks/agreed-clock.ts';
import { ClockComparison } from '../../../src/membership/clocks/clock-comparison.ts';
import { CLOCK } from '../../../src/membership/clocks/protocol.ts';
import {
  compareAsReplica,
  compareAsWitness,
  compareAsWorker,
} from '../../../src/membership/clocks/start-comparing.ts';
import { putRecord } from '../../../src/membership/members.ts';
import { workerKey } from '../../../src/membership/worker-records.ts';
import type { Mesh } from '../../../src/mesh/types.ts';
import { inboxOn } from '../../support/inbox.ts';
import { createLocalStore } from '../../support/local-store.ts';
import { MemoryNetwork } from '../../support/memory-mesh.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

export const HOUR_MS = 3_600_000;
export const START_MS = Date.UTC(2027, 0, 1);

/** `old` is a replica of release 0.5.0. A worker's home is the first machine. */
export type Role = 'replica' | 'old' | 'witness' | 'worker' | 'untrusted';

type Machine = {
  readonly role: Role;
  /** How far the machine's wall clock is ahead of the true time. */
  errorMs: number;
  isSynchronized: boolean;
  process?: { readonly clock: AgreedClock; readonly comparison: ClockComparison } | undefined;
  problem?: string | undefined;
};

export class Site {
  readonly time = new VirtualClock(START_MS);
  readonly network = new MemoryNetwork(this.time);
  /** Every problem that a machine has reported, as `name: text`. */
  readonly reports: string[] = [];
  requests = 0;
  readonly #machines = new Map<string, Machine>();
  readonly #store = createLocalStore();

  /** Starts all machines, each with the error that `errorsMs` gives it. */
  static async start(roles: Record<string, Role>, errorsMs: Record<string, number> = {}) {
    const site = await Site.create(roles);
    for (const name of Object.keys(roles)) site.boot(name, errorsMs[name] ?? 0);
    await site.run(3000);
    return site;
  }

  /** Creates the machines, and starts none. */
  static async create(roles: Record<string, Role>): Promise<Site> {
    const site = new Site();
    for (const [node, role] of Object.entries(roles)) {
      site.#machines.set(node, { role, errorMs: 0, isSynchronized: false });
      if (!isWorker(role)) continue;
      const record = { node, peer: node, addresses: [], api: '', trusted: role === 'worker' };
      await site.#store.transact({ checks: [], operations: [putRecord(workerKey(node), record)] });
    }
    return site;
  }

  machine(name: string): Machine {
    const machine = this.#machines.get(name);
    if (machine === undefined) throw new Error(`there is no machine ${name}`);
    return machine;
  }

  process(name: string): NonNullable<Machine['process']> {
    const { process } = this.machine(name);
    if (process === undefined) throw new Error(`${name} does not run`);
    return process;
  }

  /** How far the time that Skein uses is ahead of the true time on each running node, in seconds. */
  errors(): Record<string, number> {
    const running = [...this.#machines].filter(([, one]) => one.process && one.role !== 'witness');
    const errorOf = (name: string) => this.process(name).clock.nowMs() - this.time.nowMs();
    return Object.fromEntries(
      running.map(([name]) => [name, Math.round(errorOf(name) / 1000) + 0]),
    );
  }

  /** The machines that report their own clock. */
  blamed(): string[] {
    return [...this.#machines].filter(([, { problem }]) => problem).map(([name]) => name);
  }

  setClock(name: string, errorMs: number): void {
    this.machine(name).errorMs = errorMs;
  }

  kill(name: string): void {
    const machine = this.machine(name);
    machine.process?.comparison.stop();
    machine.process = machine.problem = undefined;
    this.network.kill(name);
  }

  boot(name: string, errorMs: number): void {
    this.kill(name);
    this.setClock(name, errorMs);
    const machine = this.machine(name);
    const mesh = this.#meshOf(name);
    const bare = this.#clockOf(machine);
    if (machine.role === 'old') {
      mesh.serve(CLOCK.method, async () => bare.nowMs());
      return;
    }
    const clock = new AgreedClock(bare, { bootMs: bare.monotonicMs });
    const isSynchronized = () => machine.isSynchronized;
    const inbox = inboxOn(mesh);
    const comparison = new ClockComparison({ clock, mesh, inbox, log, isSynchronized });
    machine.process = { clock, comparison };
    const onProblem = (problem: string | undefined) => {
      machine.problem = problem;
      if (problem !== undefined) this.reports.push(`${name}: ${problem}`);
    };
    const [home = ''] = this.#machines.keys();
    if (machine.role === 'witness') compareAsWitness(comparison, mesh);
    else if (isWorker(machine.role)) {
      compareAsWorker(comparison, {
        onProblem,
        home: () => ({ peer: home, node: home }),
        onHome: (listener) =>
          mesh.onPeer(({ kind, peer }) => kind === 'connected' && peer === home && listener()),
      });
    } else {
      const workers = [...this.#machines].filter(([, { role }]) => isWorker(role));
      const ownWorkers = () => (name === home ? workers.map(([peer]) => peer) : []);
      const store = this.#store;
      compareAsReplica(comparison, {
        mesh,
        inbox,
        store,
        clock,
        onProblem,
        ownWorkers,
        isReady: () => true,
      });
    }
  }

  /** Lets virtual time pass. Messages take none. */
  async run(durationMs: number): Promise<void> {
    for (const endMs = this.time.monotonicMs() + durationMs; ; ) {
      for (let turns = 0; turns < 20; turns++) await turn();
      const leftMs = endMs - this.time.monotonicMs();
      if (leftMs <= 0) return;
      this.time.advance(Math.min(leftMs, this.time.msToNext() ?? leftMs));
    }
  }

  #clockOf(machine: Machine): Clock {
    const { time } = this;
    return {
      nowMs: () => time.nowMs() + machine.errorMs,
      monotonicMs: () => time.monotonicMs(),
      after: (delayMs, action) => time.after(delayMs, action),
      soon: (action) => time.soon(action),
    };
  }

  /** Like the real mesh, it lists the members that are down, and no workers. */
  #meshOf(name: string): Pick<Mesh, 'serve' | 'request' | 'peers' | 'onPeer'> {
    const mesh = this.network.start(name);
    const members = [...this.#machines].filter(
      ([peer, { role }]) => peer !== name && !isWorker(role),
    );
    return {
      serve: (method, handler) => mesh.serve(method, handler),
      onPeer: (listener) => mesh.onPeer(listener),
      request: (...call) => {
        this.requests++;
        return mesh.request(...call);
      },
      peers: () =>
        members.map(([peer, { role }]) => ({
          peer,
          connected: mesh.peers().some((one) => one.peer === peer && one.connected),
          addresses: [],
          ...(role === 'witness' && { witness: true as const }),
        })),
    };
  }
}

const isWorker = (role: Role): boolean => role === 'worker' || role === 'untrusted';
