/** Runs the three real controllers on whichever machine leads. */

import { CLUSTER_FENCE } from '../../../agents/cluster/common/controller.ts';
import type { ActorRef } from '../../../src/actors/types.ts';
import { createChaosController } from '../../../src/features/chaos/cluster/chaos-controller.ts';
import { createRebootsController } from '../../../src/features/maintenance/cluster/reboots/reboots-controller.ts';
import { createUpgradesController } from '../../../src/features/maintenance/cluster/upgrades/upgrades-controller.ts';
import { sleep } from '../../../src/lib/async.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import type { TestCluster } from '../../agents/cluster/support.ts';
import type { Site } from './site.ts';
// Loaded ahead: virtual time does not wait for an import.
import '../../../src/features/chaos/cluster/nodes/node-chaos-controller.ts';
import '../../../src/features/maintenance/cluster/reboots/reconcile-reboots.ts';
import '../../../src/features/maintenance/cluster/upgrades/reconcile-upgrades.ts';

/** A former leader goes on for this long, since it does not know yet. */
const UNAWARE_MS = 2000;

export class Leaders {
  readonly #cluster: TestCluster;
  readonly #site: Site;
  #actors: readonly ActorRef<never>[] = [];

  constructor(cluster: TestCluster, site: Site) {
    this.#cluster = cluster;
    this.#site = site;
  }

  /** Elects a leader if `isDue`, or the last one is gone. Returns false without a quorum. */
  async keep(isDue: boolean): Promise<boolean> {
    const site = this.#site;
    const { clock, random, store, system } = this.#cluster;
    const { groups, down } = site.voters();
    const hasQuorum = down.length * 2 < groups.flat().length;
    const leads = this.#actors.length > 0;
    if (hasQuorum ? leads && site.get(site.leader).isUp && !isDue : !leads) return hasQuorum;
    const term = ++this.#cluster.term;
    await store.claimFence(CLUSTER_FENCE, term);
    for (const actor of this.#actors) clock.after(UNAWARE_MS, () => void system.stop(actor));
    this.#actors = hasQuorum ? this.#start(term) : [];
    if (hasQuorum)
      site.leader = random.pick(site.machines.filter((one) => one.isUp && one.isReplica)).name;
    return hasQuorum;
  }

  #start(term: number): ActorRef<never>[] {
    const [cluster, site] = [this.#cluster, this.#site];
    const { client, clock, random } = cluster;
    /** Nodes take orders only from the newest term. */
    const ask = async <T>(answer: () => T | undefined): Promise<T> =>
      (cluster.term === term ? answer() : undefined) ?? Promise.reject(new Error('no answer'));
    // The delay lets the controllers decide on the same state.
    const observeVoters = async () => {
      const voters = site.voters();
      await sleep(random.pick([0, 0, 500]), clock);
      return voters;
    };
    const deps = { client, clock, random, logger: silentLogger };
    return [
      createRebootsController(deps, async () => ({
        observeVoters,
        send: (name, order) => ask(() => site.reboot(name, order)),
      })),
      createUpgradesController(deps, async () => ({
        observeVoters,
        installers: { send: (name, order) => ask(() => site.send(name, order)) },
        members: () => site.nodes.map((name) => ({ name, isReplica: site.get(name).isReplica })),
        witnesses: () =>
          site.machines.flatMap(({ name, isWitness, version }) =>
            isWitness ? { name, version, isTooOld: false } : [],
          ),
        level: () => 4,
        healthOf: (name) => ask(() => site.get(name).health()),
        transferLeadership: async () => {},
      })),
      createChaosController(deps, {
        nodes: async () => ({
          observeVoters,
          members: () => [],
          apiServers: () => [],
          authorityPem: () => '',
        }),
      }),
    ].map((controller) => cluster.spawn(`${controller.name}-${term}`, controller, term));
  }
}
