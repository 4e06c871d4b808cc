/** The longest time without an acknowledged write through a healthy node, for each kind of fault. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { LabCluster } from '../../../src/lab/cluster.ts';
import type { DiskCondition } from '../../../src/lab/disk-condition.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import { type Limit, limitRow, timeOf } from '../common/limits.ts';
import type { Row } from '../common/report.ts';
import { longestGap, mend, type Roles, rolesOf, type Scene, writeProbe } from './scene.ts';

type Fault = {
  readonly what: string;
  readonly limit: Limit;
  /** Default 1. */
  readonly rounds?: number;
  /** Resolves when the fault has had its effect. The client writes through the first follower. */
  readonly cause: (cluster: LabCluster, roles: Roles) => Promise<unknown>;
};

const ELECTION: Limit = { worstMs: 5000 };
/** A leader tolerates an unresponsive disk for 5 s, so this limit is higher. */
const STALLED_DISK: Limit = { worstMs: 10_000 };
const REFUSAL: Limit = { worstMs: 6000 };
/**
 * How long a fault that causes no election is kept up. This is longer than any consensus timeout.
 */
const LASTS_MS = 6000;
const HOUR_MS = 3_600_000;

const replaced = (cluster: LabCluster, leader: string) =>
  waitUntil('another leader', async () => ((await cluster.leaderNow()) ?? leader) !== leader);

const lasting =
  (cause: Fault['cause']): Fault['cause'] =>
  async (cluster, roles) => {
    await cause(cluster, roles);
    await sleep(LASTS_MS);
  };

const deposing =
  (cause: Fault['cause']): Fault['cause'] =>
  async (cluster, roles) => {
    await cause(cluster, roles);
    await replaced(cluster, roles.leader);
  };

const diskOfLeader =
  (condition: DiskCondition): Fault['cause'] =>
  (cluster, { leader }) =>
    cluster.disk(leader, condition);

const OF_HOSTS: readonly Fault[] = [
  {
    what: 'SIGKILL of the leader',
    limit: { medianMs: 150, worstMs: 3000 },
    rounds: 20,
    cause: (cluster, { leader }) => cluster.kill(leader),
  },
  {
    what: 'power cut of the leader',
    limit: { medianMs: 800, worstMs: 3000 },
    rounds: 9,
    cause: (cluster, { leader }) => cluster.kill(leader, true),
  },
  {
    what: 'SIGSTOP of the leader',
    limit: { worstMs: 3000 },
    rounds: 5,
    cause: (cluster, { leader }) => cluster.pause(leader, true),
  },
  {
    what: 'SIGTERM of the leader',
    limit: { medianMs: 500 },
    rounds: 5,
    cause: (cluster, { leader }) => cluster.stopHost(leader),
  },
];

const OF_LINKS: readonly Fault[] = [
  {
    what: 'the leader is cut off',
    limit: ELECTION,
    cause: (cluster, { leader }) => cluster.isolate(leader),
  },
  {
    what: 'nobody hears the leader',
    limit: ELECTION,
    cause: deposing(async (cluster, { leader, followers }) => {
      for (const follower of followers) await cluster.cutOneWay(leader, follower);
    }),
  },
  {
    what: 'the leader hears nobody',
    limit: ELECTION,
    cause: deposing(async (cluster, { leader, followers }) => {
      for (const follower of followers) await cluster.cutOneWay(follower, leader);
    }),
  },
  {
    what: "a follower's link to the leader comes and goes",
    limit: ELECTION,
    cause: async (cluster, { leader, followers }) => {
      for (const cutMs of [100, 2000, 100, LASTS_MS]) {
        await cluster.cut(leader, followers[1]);
        await sleep(cutMs);
        await cluster.heal();
      }
    },
  },
  {
    what: 'links with delays of 20 to 150 ms lose 2 to 10 % of their frames',
    limit: ELECTION,
    cause: lasting(async (cluster, { leader, followers: [slow, lossy] }) => {
      await cluster.delay(leader, slow, 80, 2);
      await cluster.delay(leader, lossy, 20, 10);
      await cluster.delay(slow, lossy, 150, 5);
    }),
  },
];

const OF_DISKS_AND_CLOCKS: readonly Fault[] = [
  {
    what: "the leader's syncs take 300 ms",
    limit: ELECTION,
    cause: lasting(diskOfLeader({ name: 'slow', delayMs: 300 })),
  },
  {
    what: "the leader's syncs take 2 s",
    limit: STALLED_DISK,
    cause: lasting(diskOfLeader({ name: 'slow', delayMs: 2000 })),
  },
  {
    what: "the leader's disk hangs",
    limit: STALLED_DISK,
    cause: deposing(diskOfLeader({ name: 'hung' })),
  },
  {
    what: "the leader's disk fails",
    limit: ELECTION,
    cause: deposing(diskOfLeader({ name: 'failing' })),
  },
  {
    what: "a follower's disk hangs",
    limit: ELECTION,
    cause: lasting((cluster, { followers }) => cluster.disk(followers[1], { name: 'hung' })),
  },
  {
    what: 'clocks are two hours apart',
    limit: ELECTION,
    cause: lasting(async (cluster, { leader, followers }) => {
      await cluster.clock(leader, HOUR_MS);
      await cluster.clock(followers[0], -HOUR_MS);
    }),
  },
];

/** Faults of processes, hosts and links. */
export async function* benchHostsAndLinks(scene: Scene): AsyncGenerator<Row> {
  for (const fault of [...OF_HOSTS, ...OF_LINKS]) yield await measure(scene, fault);
  const { cluster, client } = scene;
  const { leader } = await rolesOf(cluster);
  const write = writeProbe(client, leader);
  for (const host of cluster.hosts) await cluster.isolate(host);
  // Until the isolated leader steps down, it still accepts writes. Such a write would end with an
  // unknown outcome instead of the refusal that is measured here.
  await waitUntil('the leader to step down', async () => {
    const status = await cluster.status(leader);
    return status !== undefined && status.leader === undefined;
  });
  yield limitRow('without a majority, until a write is refused', [await timeOf(write)], REFUSAL);
  await cluster.heal();
  const healedMs = await timeOf(() => waitUntil('a write', write));
  yield limitRow('from the return of the links to the next write', [healedMs], ELECTION);
}

/** Needs a lab with faults. */
export async function* benchDisksAndClocks(scene: Scene): AsyncGenerator<Row> {
  for (const fault of OF_DISKS_AND_CLOCKS) yield await measure(scene, fault);
}

async function measure({ cluster, client, quick }: Scene, fault: Fault): Promise<Row> {
  const times: number[] = [];
  while (times.length < (quick ? 1 : (fault.rounds ?? 1))) {
    const roles = await rolesOf(cluster);
    const write = writeProbe(client, roles.followers[0]);
    times.push(await longestGap(write, () => fault.cause(cluster, roles)));
    await mend(cluster);
  }
  return limitRow(`pause of writes: ${fault.what}`, times, fault.limit);
}
