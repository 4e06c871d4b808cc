/** Runs the pure decision against a FakeSite, and checks its obligations every second. */

import { ok } from 'node:assert/strict';
import { decideUpgrade } from '../../../../../src/features/maintenance/cluster/upgrades/decide-upgrade.ts';
import type {
  Memory,
  Order,
  World,
} from '../../../../../src/features/maintenance/cluster/upgrades/round.ts';
import { hasEnded, holdsLevel } from '../../../../../src/features/maintenance/kinds/phases.ts';
import {
  nodeInTurn,
  type Upgrade,
  type UpgradeSpec,
} from '../../../../../src/features/maintenance/kinds/upgrade.ts';
import { rebooted, situationWith } from '../../../../extension/disruption/situations.ts';
import { FakeSite, packagesOf } from './fake-site.ts';

const SPEC = {
  stableSeconds: 3,
  healthTimeoutSeconds: 30,
  soakSeconds: 600,
  allowDowngrade: false,
  undo: false,
};

export class Rollout extends FakeSite {
  /** By name, which is also the uid. */
  readonly upgrades = new Map<string, Upgrade>();
  readonly #memories = new Map<string, Memory>();
  level = 4;
  keys = ['key'];
  rebooting: string | undefined;
  /** A Monday. */
  nowMs = Date.parse('2027-01-04T00:00:00Z');
  #monotonicMs = 0;
  /** Asked at every step: true loses a message, or ends the leader there. */
  fails: () => boolean = () => false;

  create(name: string, version: string, spec: Partial<UpgradeSpec> = {}): void {
    this.upgrades.set(name, {
      metadata: { name, uid: name },
      spec: { ...SPEC, packages: packagesOf(version), ...spec },
    });
  }

  change(name: string, spec: Partial<UpgradeSpec>, metadata: object = {}): void {
    const old = this.upgrades.get(name);
    if (!old || hasEnded(old)) return;
    this.upgrades.set(name, {
      ...old,
      metadata: { ...old.metadata, ...metadata },
      spec: { ...old.spec, ...spec },
    });
  }

  delete(name: string): void {
    this.change(name, {}, { deletionTimestamp: 'now' });
  }

  /** Phase, and status, reason and message of Healthy. */
  state(name: string): string {
    const { phase, conditions: [healthy] = [] } = this.upgrades.get(name)?.status ?? {};
    return `${phase} ${healthy?.status} ${healthy?.reason}: ${healthy?.message}`;
  }

  /** Lets `seconds` pass, or fewer if `isDone`. */
  run(seconds: number, isDone: () => unknown = () => false): void {
    for (let left = seconds; left > 0 && !isDone(); left--) {
      this.nowMs += 1000;
      this.#monotonicMs += 1000;
      this.tick();
      const { groups, down } = this.voters();
      const leads = this.get(this.leader).isUp && down.length * 2 < groups.flat().length;
      if (!leads || ![...this.upgrades.values()].every((one) => this.#round(one))) this.#elect();
      this.#check();
    }
  }

  #elect(): void {
    this.#memories.clear();
    const other = this.machines.find(
      (one) => one.isUp && one.isReplica && one.name !== this.leader,
    );
    this.leader = other?.name ?? this.leader;
  }

  /** Returns false if the leader has died. */
  #round(upgrade: Upgrade): boolean {
    const { name, deletionTimestamp } = upgrade.metadata;
    if (deletionTimestamp && !nodeInTurn(upgrade)) return this.upgrades.delete(name);
    if (hasEnded(upgrade)) return true;
    const { status, orders, memory } = decideUpgrade({
      ...this.#observe(),
      upgrade,
      others: [...this.upgrades.values()].filter((other) => other !== upgrade),
      memory: this.#memories.get(name) ?? { answers: [] },
    });
    if (this.fails()) return false;
    this.upgrades.set(name, { ...upgrade, status });
    if (this.fails()) return false;
    const answers = orders.flatMap((one) => {
      this.#checkOrder(one);
      const report = !this.fails() && this.send(one.node, one.order);
      return report && !this.fails() ? { ...one, report } : [];
    });
    this.#memories.set(name, { ...memory, answers });
    return !this.fails();
  }

  #observe(): World {
    const { level, keys, nowMs } = this;
    const all = this.machines.map((one) => ({
      isWitness: one.isWitness,
      isTooOld: false,
      version: one.isUp && !one.isChanging ? one.version : undefined,
      name: one.name,
      isReplica: one.isReplica,
      isReady: one.isUp && one.defect !== 'unready',
      report: this.fails() ? undefined : this.send(one.name, { action: 'report' }),
      health: this.fails() ? undefined : one.health(),
    }));
    const old = {
      name: 'witness',
      version: '5',
      isTooOld: true,
      isReplica: false,
      isReady: false,
    };
    return {
      nodes: all.filter(({ isWitness }) => !isWitness),
      witnesses: [
        ...all.filter(({ isWitness }) => isWitness),
        ...(this.witness === undefined ? [] : [old]),
      ],
      ...situationWith({
        voters: this.voters(),
        unready: all.flatMap(({ name, isReady }) => (isReady ? [] : name)),
        holds: this.rebooting ? [rebooted(this.rebooting)] : [],
      }),
      level,
      keys,
      nowMs,
      monotonicMs: this.#monotonicMs,
    };
  }

  #checkOrder({ node, order }: Order): void {
    if (order.action === 'confirm') ok(!this.get(node).defect, 'only a sound node is confirmed');
    if (order.action !== 'install') return;
    ok(this.machines.every(({ isUp }) => isUp) && !this.rebooting, 'all are up for an install');
    const hasFailed = this.machines.some(
      ({ installation: one }) => one?.id === order.id && one.phase === 'RolledBack',
    );
    ok(!hasFailed, 'a failure stops the roll-out');
  }

  #check(): void {
    const busy = this.machines.filter(({ isChanging, accepted }) => isChanging || accepted);
    const holders = [...this.upgrades.values()].filter(holdsLevel);
    const turns = holders.flatMap((one) => nodeInTurn(one)?.name ?? []);
    ok(turns.length <= 1, 'there is one turn');
    ok(
      busy.every(({ name }) => name === turns[0]),
      'a node changes only in its turn, with the level held',
    );
  }
}
