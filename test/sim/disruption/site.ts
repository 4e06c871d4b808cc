/** Machines that obey the orders of upgrades, reboots and NodeChaos, and report to the real API. */

import { isConflict, isNotFound } from '../../../src/client/errors.ts';
import type { Client, KindName } from '../../../src/client/types.ts';
import type { Injection } from '../../../src/features/chaos/kinds/injection.ts';
import { CHAOS_KINDS } from '../../../src/features/chaos/kinds/kinds.ts';
import type { NodeChaosSpec } from '../../../src/features/chaos/kinds/schemas/node-chaos.ts';
import type { InstallerOrder } from '../../../src/features/maintenance/protocol/installer.ts';
import type {
  RebootOrder,
  RebootReport,
} from '../../../src/features/maintenance/protocol/reboots.ts';
import type { Random } from '../../../src/lib/random.ts';
import { REPLICATED_VOLUMES } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { node } from '../../agents/cluster/support.ts';
import { FakeSite } from '../../features/maintenance/cluster/upgrades/fake-site.ts';
import { behind, inSync, VOLUME, volumeWith } from '../../support/stored-volumes.ts';
import { brokenByOrder, type Copy, type Outage, stops, type Truth } from './laws.ts';

const BOTH = ['vote', 'copies'] as const;
/** Written apart from the product's table, which it checks. */
const STOPS: Readonly<Record<string, Outage['stops']>> = {
  kill: ['vote'],
  drain: [],
  partition: BOTH,
  reboot: BOTH,
};
const CATCH_UP_SECONDS = 4;
/** A machine answers for a while after the order to reboot. */
const SHUTDOWN_SECONDS = 3;
const INJECTIONS = CHAOS_KINDS.Injection;
const VOLUMES = REPLICATED_VOLUMES;

export class Site extends FakeSite {
  second = 0;
  outages: Outage[] = [];
  readonly volumes: Copy[][] = [];
  readonly nodes: readonly string[];
  /** The nodes that ask for a reboot. */
  readonly asking: Set<string>;
  /** Every order and failure. */
  readonly history: string[] = [];
  broken: string | undefined;
  readonly #client: Client;
  readonly #random: Random;
  readonly #boots = new Map<string, number>();
  readonly #reboots = new WeakSet<Outage>();
  /** By the uid of the Injection. */
  readonly #faults = new Map<string, Outage>();
  /** Until when Skein restarts for an upgrade, by node. */
  readonly #restarts = new Map<string, number>();
  readonly #reported = new Map<string, string>();

  constructor(names: readonly string[], { client, random }: { client: Client; random: Random }) {
    super(...names);
    this.nodes = this.machines.flatMap(({ name, isWitness }) => (isWitness ? [] : name));
    this.asking = new Set(this.nodes);
    this.#client = client;
    this.#random = random;
  }

  async register(): Promise<void> {
    for (const name of this.nodes) await this.#client.create('Node', node(name));
    for (const index of this.nodes.length > 1 ? [0, 1] : []) {
      const first = this.#random.pick(this.nodes);
      const pair = [first, this.#random.pick(this.nodes.filter((name) => name !== first))];
      this.volumes.push(pair.map((name) => ({ node: name, staleSince: undefined, upFor: 0 })));
      await this.#client.create(VOLUMES, {
        ...volumeWith([]),
        metadata: { name: volumeName(index) },
      } as never);
    }
    await this.#report();
  }

  truth(): Truth {
    const { second, outages, volumes } = this;
    return { second, outages, volumes, voters: this.voters().groups.flat() };
  }

  fail(name: string, seconds: number): void {
    this.#begin({ node: name, holder: undefined, stops: BOTH }, seconds);
    this.#setDown();
  }

  override send(name: string, order: InstallerOrder) {
    const report = super.send(name, order);
    const isKnown = this.outages.some((one) => one.node === name && one.holder === 'upgrade');
    if (this.#isChanging(name) && !isKnown)
      this.#begin({ node: name, holder: 'upgrade', stops: ['vote'] }, Infinity);
    this.#endUpgrades();
    return report;
  }

  /** Undefined from a machine that is down. */
  reboot(name: string, { endBoot }: RebootOrder): RebootReport | undefined {
    if (!this.get(name).isUp) return undefined;
    const report = { bootId: `${this.#bootOf(name)}/1`, isRequired: this.asking.has(name) };
    const isKnown = this.outages.some((one) => one.node === name && one.holder === 'reboot');
    if (endBoot === report.bootId && report.isRequired && !isKnown) {
      this.#reboots.add(
        this.#begin({ node: name, holder: 'reboot', stops: BOTH }, this.#random.int(5, 10)),
      );
    }
    return report;
  }

  /** Begins the fault of a new Injection. */
  inject({ metadata, spec }: Injection): void {
    const { action, allowQuorumLoss = false } = spec.fault as NodeChaosSpec;
    const outage = this.#begin(
      {
        node: spec.nodeName,
        holder: spec.experiment.name,
        stops: STOPS[action] ?? [],
        mayCostQuorum: allowQuorumLoss,
      },
      action === 'reboot' ? 8 : Math.ceil((spec.remainingMs ?? 0) / 1000),
    );
    if (action === 'reboot') this.#reboots.add(outage);
    this.#faults.set(metadata.uid ?? '', outage);
    this.#setDown();
  }

  /** The Injection is deleted, or told to stop. A node that is down takes a while to return. */
  withdraw({ metadata }: Injection): void {
    const outage = this.#faults.get(metadata.uid ?? '');
    if (outage === undefined || this.#reboots.has(outage)) return;
    outage.until = Math.min(outage.until, this.second + 3);
    if (outage.stops.length === 0) this.outages = this.outages.filter((one) => one !== outage);
  }

  async passSecond(): Promise<void> {
    this.second++;
    const known = this.changes.length;
    this.tick();
    for (const change of this.changes.slice(known))
      this.#restarts.set(change.split(':')[0] ?? '', this.second + 2);
    for (const outage of this.outages) {
      if (outage.until > this.second || !this.#reboots.has(outage)) continue;
      this.#boots.set(outage.node, (this.#boots.get(outage.node) ?? 0) + 1);
      this.asking.delete(outage.node);
    }
    this.outages = this.outages.filter(({ until }) => until > this.second);
    this.#endUpgrades();
    this.#setDown();
    this.#replicate();
    await this.#report();
  }

  #isRestarting(name: string): boolean {
    return (this.#restarts.get(name) ?? 0) > this.second;
  }

  #isChanging(name: string): boolean {
    const { accepted, isChanging } = this.get(name);
    return accepted !== undefined || isChanging || this.#isRestarting(name);
  }

  #endUpgrades(): void {
    this.outages = this.outages.filter(
      (one) => one.holder !== 'upgrade' || this.#isChanging(one.node),
    );
  }

  #begin(what: Omit<Outage, 'from' | 'until'>, seconds: number): Outage {
    const outage = { ...what, from: this.second, until: this.second + seconds };
    this.history.push(`${this.second} s: ${what.holder ?? 'failure'} ${what.node} (${what.stops})`);
    if (what.holder) this.broken ??= brokenByOrder(outage, this.truth());
    this.outages.push(outage);
    return outage;
  }

  /** The outages that have taken effect, except those of upgrades. */
  #inEffect(): Outage[] {
    return this.outages.filter(
      (one) =>
        one.holder !== 'upgrade' &&
        this.second >= one.from + (this.#reboots.has(one) ? SHUTDOWN_SECONDS : 0),
    );
  }

  #setDown(): void {
    const outages = this.#inEffect();
    for (const machine of this.machines) {
      machine.downSeconds = Number(
        stops(outages, machine.name, 'vote') || this.#isRestarting(machine.name),
      );
    }
  }

  #replicate(): void {
    const outages = this.#inEffect();
    const isUp = (copy: Copy) => !stops(outages, copy.node, 'copies');
    for (const copies of this.volumes) {
      for (const copy of copies) {
        copy.upFor = copies.every(isUp) ? copy.upFor + 1 : 0;
        if (copy.upFor >= CATCH_UP_SECONDS) copy.staleSince = undefined;
        const isServed = copies.some((other) => isUp(other) && other.staleSince === undefined);
        if (!isUp(copy) && isServed) copy.staleSince ??= this.second;
      }
    }
  }

  #bootOf(name: string): string {
    return `boot ${this.#boots.get(name) ?? 0}`;
  }

  async #report(): Promise<void> {
    for (const name of this.nodes) {
      const conditions = [{ type: 'Ready', status: this.get(name).isUp ? 'True' : 'Unknown' }];
      await this.#setStatus(
        { kind: 'Node', name },
        { conditions, nodeInfo: { bootID: this.#bootOf(name) } },
      );
    }
    for (const [index, pair] of this.volumes.entries()) {
      const copies = pair.map((copy, at) =>
        (copy.staleSince === undefined ? inSync : behind)(copy.node, { link: at + 1 }),
      );
      await this.#setStatus({ kind: VOLUMES, name: volumeName(index) }, volumeWith(copies).status);
    }
    for (const injection of this.#client.informer(INJECTIONS).list()) {
      const { metadata, spec } = injection;
      if (spec.stop) this.withdraw(injection);
      if (!this.get(spec.nodeName).isUp) continue;
      const isOver = !this.outages.some((one) => one === this.#faults.get(metadata.uid ?? ''));
      const targets = spec.targets.map((target) => ({
        ...target,
        phase: isOver ? 'Recovered' : 'Injected',
      }));
      const status = {
        started: true,
        targets,
        ...(isOver && { ended: 'DurationOver' }),
      };
      const client = this.#client.as(`system:node:${spec.nodeName}`, ['system:nodes']);
      await this.#setStatus({ kind: INJECTIONS, name: metadata.name, client }, status);
    }
  }

  async #setStatus(
    { kind, name, client = this.#client }: { kind: KindName; name: string; client?: Client },
    status: unknown,
  ): Promise<void> {
    if (this.#reported.get(name) === JSON.stringify(status)) return;
    this.#reported.set(name, JSON.stringify(status));
    await client
      .patch(kind, { name }, { type: 'merge', body: { status } }, { subresource: 'status' })
      .catch((error: unknown) => {
        if (!isNotFound(error) && !isConflict(error)) throw error;
      });
  }
}

const volumeName = (index: number): string => `${VOLUME.slice(0, -1)}${index}`;
