/** One seeded run: users and faults, then the recovery. README.md has the laws. */

import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isNotFound } from '../../../src/client/errors.ts';
import type { KindName } from '../../../src/client/types.ts';
import { parseHolds } from '../../../src/extension/disruption/holds.ts';
import { LEASE } from '../../../src/extension/disruption/rules.ts';
import { CHAOS_KINDS } from '../../../src/features/chaos/kinds/kinds.ts';
import { maintenance } from '../../../src/features/maintenance/feature.ts';
import { type Random, seededRandom } from '../../../src/lib/random.ts';
import { TestCluster } from '../../agents/cluster/support.ts';
import { installVolumeDefinition } from '../../agents/cluster/volume-definitions/install.ts';
import { installChaosDefinitions } from '../../features/chaos/cluster/definitions/install.ts';
import { packagesOf } from '../../features/maintenance/cluster/upgrades/fake-site.ts';
import { brokenByHolders, brokenByLease } from './laws.ts';
import { Leaders } from './leaders.ts';
import { Site } from './site.ts';

export type Outcome = {
  /** The law that was broken, with the history. */
  readonly failure: string | undefined;
  readonly history: readonly string[];
  /** The reasons for which holders have waited, such as `NodeChaos Quorum`. */
  readonly waits: ReadonlySet<string>;
};

type Status = { phase?: string; conditions?: { type: string; reason?: string }[] };

/** Names that begin with w are workers, and with wit witnesses. */
const SITES = ['n1 n2 wit', 'n1 n2 n3 w1', 'n1 n2 n3 n4 n5', 'n1 n2 wit w1', 'n1 n2', 'n1'];
const SECONDS = { faults: 70, recovery: 600 };
const KINDS = {
  Upgrade: 'upgrades',
  UpgradeKey: 'upgradekeys',
  RebootPolicy: 'rebootpolicies',
  NodeChaos: 'nodechaos',
};
const HOLDS = 'skein.io/holds';
const RESULT = 'skein.io/reboot-result';
const POLICY = {
  periodSeconds: 5,
  pauseSeconds: 1,
  drainTimeoutSeconds: 60,
  returnTimeoutSeconds: 60,
};
const publicKey = crypto
  .generateKeyPairSync('ed25519')
  .publicKey.export({ type: 'spki', format: 'pem' });

export async function runDisruptions(seed: number): Promise<Outcome> {
  const restore = removeChance();
  const issue = async () => ({
    token: 't',
    expirationTimestamp: '2030-01-01T00:00:00Z',
    audiences: [],
  });
  const cluster = await TestCluster.start({
    seed,
    namespaces: ['default', 'kube-system'],
    tokens: { issue },
  });
  try {
    return await new Run(cluster, seed).toEnd();
  } finally {
    restore();
    await cluster.stop();
  }
}

/** Uids seed the choices of experiments, and the API postpones validation by the CPU time used. */
function removeChance(): () => void {
  const [{ randomUUID }, { threadCpuUsage }] = [crypto, process];
  let uids = 0;
  crypto.randomUUID = () => `00000000-0000-4000-8000-${String(++uids).padStart(12, '0')}`;
  process.threadCpuUsage = () => ({ user: 0, system: 0 });
  syncBuiltinESMExports();
  return () => {
    Object.assign(crypto, { randomUUID });
    Object.assign(process, { threadCpuUsage });
    syncBuiltinESMExports();
  };
}

class Run {
  readonly #cluster: TestCluster;
  readonly #random: Random;
  readonly #site: Site;
  readonly #leaders: Leaders;
  /** Otherwise holders are deleted. Both at once may lose a hold, as the lease's README says. */
  readonly #tampers: boolean;
  readonly #upgradeAt: number;
  readonly #texts = ['{"damaged'];
  readonly #waits = new Set<string>();
  #hasUpgraded = false;

  constructor(cluster: TestCluster, seed: number) {
    this.#cluster = cluster;
    const random = seededRandom(seed).fork();
    this.#random = random;
    const names = (SITES[(seed - 1) % SITES.length] ?? '').split(' ');
    this.#site = new Site(names, { client: cluster.client, random });
    this.#leaders = new Leaders(cluster, this.#site);
    this.#tampers = random.chance(0.3);
    this.#upgradeAt = random.int(0, 30);
  }

  async toEnd(): Promise<Outcome> {
    const site = this.#site;
    await this.#install();
    let failure: string | undefined;
    while (failure === undefined && (site.second < SECONDS.faults || this.#unfinished())) {
      const isStormy = site.second < SECONDS.faults;
      if (await this.#leaders.keep(isStormy && this.#random.chance(0.05))) {
        if (isStormy) await this.#disturb();
        await this.#operate();
      }
      await this.#runControllers();
      failure = this.#check();
      await site.passSecond();
    }
    const { history } = site;
    return { failure: failure && [failure, ...history].join('\n'), history, waits: this.#waits };
  }

  async #install(): Promise<void> {
    const { client } = this.#cluster;
    for (const load of Object.values(maintenance.kinds ?? {})) {
      await client.create('CustomResourceDefinition', structuredClone((await load()).definition()));
    }
    await installChaosDefinitions(client, ['NodeChaos', 'Injection', 'ExperimentRecord']);
    await installVolumeDefinition(client);
    await this.#site.register();
    await this.#create('UpgradeKey', 'key', { publicKey });
    client.informer(CHAOS_KINDS.Injection).subscribe(({ type, object }) => {
      if (type === 'added') this.#site.inject(object);
      if (type === 'deleted') this.#site.withdraw(object);
    });
  }

  async #disturb(): Promise<void> {
    const [random, site, { client }] = [this.#random, this.#site, this.#cluster];
    if (random.chance(0.02)) site.fail(random.pick(site.machines).name, random.int(3, 15));
    if (random.chance(0.15)) {
      const action = random.pick(['kill', 'partition', 'partition', 'reboot', 'drain']);
      const nodes = [
        ...new Set([
          random.pick(site.nodes),
          ...(random.chance(0.2) ? [random.pick(site.nodes)] : []),
        ]),
      ];
      await this.#create('NodeChaos', `chaos-${site.second}`, {
        action,
        target: { nodes },
        allowQuorumLoss: random.chance(0.3),
        ...(action !== 'reboot' && { duration: `${random.int(3, 12)}s` }),
      });
    }
    if (this.#list('Upgrade')[0]?.status?.phase === 'Upgrading' && random.chance(0.02)) {
      await client.patch(
        kindOf('Upgrade'),
        { name: 'next' },
        { type: 'merge', body: { spec: { undo: true } } },
      );
    }
    if (this.#tampers) return this.#maybeTamper();
    for (const [kind, rate] of [
      ['NodeChaos', 0.05],
      ['RebootPolicy', 0.03],
      ['Upgrade', 0.003],
    ] as const) {
      for (const { metadata } of this.#list(kind)) {
        if (random.chance(rate)) await client.delete(kindOf(kind), metadata).catch(unlessGone);
      }
    }
  }

  async #maybeTamper(): Promise<void> {
    const [random, { client }] = [this.#random, this.#cluster];
    this.#texts.push(this.#stored() ?? '');
    if (random.chance(0.1)) await client.delete('Lease', LEASE).catch(unlessGone);
    if (!random.chance(0.1)) return;
    const body = { metadata: { annotations: { [HOLDS]: random.pick(this.#texts) } } };
    await client.patch('Lease', LEASE, { type: 'merge', body }).catch(unlessGone);
  }

  /** What an operator does who wants the work done, and does not wait for a cancelled reboot's rest. */
  async #operate(): Promise<void> {
    if (this.#site.second >= this.#upgradeAt && !this.#hasUpgraded) {
      this.#hasUpgraded = true;
      await this.#create('Upgrade', 'next', {
        packages: packagesOf('6'),
        stableSeconds: 1,
        soakSeconds: 0,
      });
    }
    if (this.#list('RebootPolicy').length === 0 && this.#random.chance(0.2))
      await this.#create('RebootPolicy', 'all', POLICY);
    for (const { metadata } of this.#cluster.list('Node')) {
      if (!metadata.annotations?.[RESULT]?.includes('RebootCancelled')) continue;
      const body = { metadata: { annotations: { [RESULT]: null } } };
      await this.#cluster.client.patch('Node', metadata, { type: 'merge', body });
    }
  }

  /** One second. */
  async #runControllers(): Promise<void> {
    const { clock } = this.#cluster;
    for (let half = 0; half < 2; half++) {
      for (let turn = 0; turn < 6; turn++) {
        await nextTurn();
        clock.advance(0);
      }
      this.#site.broken ??= brokenByHolders(this.#site.truth());
      if (!this.#tampers)
        this.#site.broken ??= brokenByLease(parseHolds(this.#stored()), this.#site.truth());
      clock.advance(500);
    }
  }

  #check(): string | undefined {
    for (const kind of ['Upgrade', 'NodeChaos'] as const) {
      for (const { reason } of this.#list(kind).flatMap(({ status }) => status?.conditions ?? [])) {
        this.#waits.add(`${kind} ${reason}`);
      }
    }
    const isLate = this.#site.second >= SECONDS.faults + SECONDS.recovery;
    return this.#site.broken ?? (isLate ? `liveness: ${this.#unfinished()}` : undefined);
  }

  #unfinished(): string | undefined {
    const running = [...this.#list('Upgrade'), ...this.#list('NodeChaos')].find(
      ({ status }) => !['Completed', 'Undone', 'Finished'].includes(status?.phase ?? ''),
    );
    if (running) return `${running.metadata.name}: ${JSON.stringify(running.status)}`;
    if (this.#site.asking.size > 0)
      return `no reboot: ${JSON.stringify(this.#list('RebootPolicy')[0]?.status)}`;
    const cordoned = this.#cluster.list('Node').find(({ spec }) => spec.unschedulable);
    if (cordoned) return `${cordoned.metadata.name} is cordoned`;
    // What was put back stays in the object, without effect, until the next write.
    const holds = parseHolds(this.#stored()).filter(
      ({ untilMs = 0 }) => !this.#tampers || untilMs > this.#cluster.clock.nowMs(),
    );
    return holds.length > 0 ? `held: ${JSON.stringify(holds)}` : undefined;
  }

  #stored(): string | undefined {
    return this.#cluster.client.informer('Lease').get(LEASE)?.metadata.annotations?.[HOLDS];
  }

  #list(kind: keyof typeof KINDS) {
    return this.#cluster.list(kindOf(kind)) as unknown as {
      metadata: { name: string };
      status?: Status;
    }[];
  }

  async #create(kind: keyof typeof KINDS, name: string, spec: object): Promise<void> {
    await this.#cluster.client.create(kindOf(kind), {
      apiVersion: 'skein.io/v1',
      kind,
      metadata: { name },
      spec,
    } as never);
  }
}

const kindOf = (kind: keyof typeof KINDS) => `${KINDS[kind]}.skein.io` as KindName;

function unlessGone(error: unknown): void {
  if (!isNotFound(error)) throw error;
}
