/** Faults of one machine that stay while the site has to work around them, and heavy load. */

import { availableParallelism } from 'node:os';
import type { TestCluster } from '../e2e/support/cluster.ts';
import type { Sequel, SiteEvent } from './events.ts';
import { NODES, otherReplica, REPLICAS, WITNESS, WORKER } from './machines.ts';
import { Api } from './observer/books.ts';
import { prepareCalm } from './observer/calm.ts';
import { NEW_DEPLOYMENT, Reaction } from './observer/reaction.ts';
import { openWatches } from './open-watches.ts';
import type { Scene } from './scene.ts';

/** The targets, by their role when the step begins. */
const ROLES = ['leader', 'follower', 'worker', 'witness'] as const;
type Role = (typeof ROLES)[number];

type Fault = Pick<SiteEvent, 'needsShim'> & {
  /** Default: all. */
  readonly roles?: readonly Role[];
  /** The roles that can do all their work despite the fault. Default: none. */
  readonly harmlessTo?: readonly Role[];
  /** True if Skein may end on the machine. Default: it must keep running. */
  readonly mayStop?: boolean;
  /** True if a pod on a healthy replica has watches open. Default false. */
  readonly hasWatches?: boolean;
  inject(cluster: TestCluster, machine: string, leader: string): Promise<unknown>;
};

const SITE_MACHINES = [...NODES, WITNESS];
const CLOCK_ERROR_MS = 2 * 3_600_000;
const WRONG_MTU = 1200;
const CPU_PERCENT = 3;
/** Computes without a pause, and ends at its next `echo` once nobody reads its output. */
const BUSY_LOOP = 'while echo; do i=0; while [ $i -lt 100000 ]; do i=$((i + 1)); done; done';

/** By name, as in `--only` and `--steps`. */
export const LASTING_EVENTS = {
  'hung-disk': lasting({
    needsShim: true,
    mayStop: true,
    inject: (cluster, machine) => cluster.disk(machine, { name: 'hung' }),
  }),
  'read-only-disk': lasting({
    needsShim: true,
    mayStop: true,
    inject: (cluster, machine) => cluster.disk(machine, { name: 'read-only' }),
  }),
  'one-way-cut': lasting({
    roles: ['follower', 'worker', 'witness'],
    // A worker needs only its home, which can be any replica.
    harmlessTo: ['worker'],
    inject: (cluster, machine, leader) => cluster.cutOneWay(leader, machine),
  }),
  'stuck-thread': lasting({ mayStop: true, inject: (cluster, machine) => cluster.stall(machine) }),
  'wrong-mtu': lasting({ inject: (cluster, machine) => cluster.mtu(machine, WRONG_MTU) }),
  'starved-cpu': lasting({
    // A witness needs less than that share of a core.
    harmlessTo: ['witness'],
    inject: (cluster, machine) => cluster.limitCpu(machine, CPU_PERCENT),
  }),
  'hung-docker': lasting({
    roles: ['leader', 'follower', 'worker'],
    inject: (cluster, machine) => cluster.hangRuntime(machine),
  }),
  'clock-ahead': lasting({
    needsShim: true,
    inject: (cluster, machine) => cluster.clock(machine, CLOCK_ERROR_MS),
  }),
  'clock-behind': lasting({
    needsShim: true,
    inject: (cluster, machine) => cluster.clock(machine, -CLOCK_ERROR_MS),
  }),
  'dead-process': lasting({ mayStop: true, inject: (cluster, machine) => cluster.kill(machine) }),
  'dead-machine': lasting({
    mayStop: true,
    hasWatches: true,
    inject: (cluster, machine) => cluster.kill(machine, true),
  }),
  'no-descriptors': lasting({ inject: (cluster, machine) => cluster.exhaustDescriptors(machine) }),
} as const;

/** Gives every machine of the site a busy loop for each core. */
export async function loadProcessors({ site: { cluster }, api }: Scene): Promise<Sequel> {
  const expectCalm = await prepareCalm(api);
  const hosts = SITE_MACHINES.flatMap((host) => Array<string>(availableParallelism()).fill(host));
  const loops = await Promise.all(
    hosts.map((host) => cluster.spawnOnHost(host, ['sh', '-c', BUSY_LOOP])),
  );
  for (const loop of loops) loop.stdout?.resume();
  const endure = async (forMs: number) => {
    try {
      await expectCalm(forMs);
      if (loops.some(({ exitCode }) => exitCode !== null)) throw new Error('the load ended early');
    } finally {
      for (const loop of loops) loop.stdout?.destroy();
    }
  };
  return { endure };
}

function lasting(fault: Fault): SiteEvent {
  const { roles = ROLES, needsShim = false } = fault;
  const begin: SiteEvent['begin'] = (scene, role) => breakMachine(scene, fault, role as Role);
  return { role: 'lasting', targets: roles, needsShim, begin };
}

async function breakMachine(scene: Scene, fault: Fault, role: Role): Promise<Sequel> {
  const { site, observer, terminal, report } = scene;
  const { cluster, localAddress } = site;
  const leader = await cluster.leader();
  const culprit = { leader, follower: otherReplica(leader), worker: WORKER, witness: WITNESS }[
    role
  ];
  const hosts = REPLICAS.filter((replica) => replica !== culprit);
  const read = (object: string, field: string) =>
    site.kubectl('get', '-n', 'shop', object, `-o=jsonpath={.${field}}`);
  // The nodes know the image only by the name that the Bundle's roll-out has given it.
  const image = await read('deployment/till', 'spec.template.spec.containers[0].image');
  const databaseHost = await read('pod/database-0', 'spec.nodeName');
  const isHarmless = fault.harmlessTo?.includes(role) === true;
  const reaction = new Reaction(
    { observer, terminal, api: new Api({ kubeconfig: cluster.kubeconfig, hosts, localAddress }) },
    {
      culprit,
      isHarmless,
      image,
      healthy: SITE_MACHINES.filter((machine) => machine !== culprit),
      lostBooks: culprit === WORKER ? ['receipts'] : [],
    },
  );
  report(`breaking ${culprit}; ${leader} leads, and ${databaseHost} has the database`);
  const deafWatches = fault.hasWatches ? await openWatches(site, otherReplica(culprit)) : undefined;
  await reaction.begin(() => fault.inject(cluster, culprit, leader));
  return {
    reaction: { culprit, isHarmless, hadDatabase: databaseHost === culprit, times: reaction.times },
    stops: fault.mayStop ? [culprit] : [],
    endure: (forMs) => reaction.endure(forMs, deafWatches),
    end: async () => {
      await reaction.awaitReturn();
      await site.kubectl('delete', '-n', 'default', `deployment/${NEW_DEPLOYMENT}`);
    },
  };
}
