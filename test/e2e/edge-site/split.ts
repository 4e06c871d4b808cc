/** The link between two machines is cut while both reach the witness. */

import type { Test } from 'tap';
import type { Pod } from '../../../src/resources/generated/kinds.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';

export type SplitOptions = {
  /** The API's address and a load balancer's. */
  readonly addresses: readonly string[];
  /** True if the witness relays the mesh between the two. */
  readonly isRelayed: boolean;
  /** A host that stays on one link with both. Default: none. */
  readonly neighbour?: string;
};

const database = (preferred: string): string => `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}, annotations: {skein.io/fencing-lease-seconds: '5'}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: db, image: 'k8s-demo:latest', imagePullPolicy: IfNotPresent}]
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            preference:
              matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [${preferred}]}]
`;

/** Cuts and heals the link. The leader must get every address, and the follower's fenced pod. */
export async function cutTheLink(t: Test, cluster: TestCluster, options: SplitOptions) {
  const { addresses, isRelayed, neighbour } = options;
  t.setTimeout(0);
  const leader = await cluster.leader();
  const follower = cluster.hosts.find((host) => host !== leader) ?? '';
  const shell = (host: string, script: string) => cluster.onHost(host, ['sh', '-c', script]);
  const heldBy = async (host: string) => {
    const shown = await shell(host, 'ip -oneline address');
    return addresses.filter((address) => shown.includes(` ${address}/`));
  };
  const onlyLeaderHolds = async () =>
    (await heldBy(leader)).length === addresses.length && (await heldBy(follower)).length === 0;
  const databaseOn = (host: string) =>
    waitFor(`db-0 to run on ${host} with a lease`, async () => {
      const { metadata, spec, status } = await cluster.get<Pod>('pod', 'db-0', { host: leader });
      const lease = status?.conditions?.find(({ type }) => type === 'skein.io/FencingLease');
      const runs = status?.phase === 'Running' && lease?.status === 'True';
      return runs && spec.nodeName === host && metadata.uid;
    });
  await cluster.apply(database(follower), { host: leader });
  const uid = await databaseOn(follower);
  await waitFor('one owner of each address', async () => {
    const held = [...(await heldBy(leader)), ...(await heldBy(follower))];
    return held.sort().join() === addresses.toSorted().join();
  });
  // A neighbour updates only the entries that it has.
  if (neighbour) for (const one of addresses) await shell(neighbour, `busybox ping -c1 ${one}`);

  const cutMs = performance.now();
  const note = (what: string) => t.comment(`${what}: ${Math.round(performance.now() - cutMs)} ms`);
  await cluster.cut(leader, follower);
  await waitFor(`${follower} to say that it is cut off`, async () => {
    const { health, quorum } = await cluster.report(follower);
    return quorum === isRelayed && health.some(({ check, ok }) => check === 'split' && !ok);
  });
  await waitFor(`${leader} alone to hold the addresses`, onlyLeaderHolds);
  note('one owner');
  if (neighbour) {
    const [, mac = 'no MAC'] = /ether (\S+)/.exec(await shell(leader, 'ip link show eth0')) ?? [];
    await waitFor(`${neighbour} to send to ${leader}`, async () => {
      const entries = addresses.map((one) => shell(neighbour, `ip neighbour show to ${one}`));
      return (await Promise.all(entries)).every((entry) => entry.includes(mac));
    });
    note('neighbours know it');
  }
  await databaseOn(leader);
  note('the fenced pod runs on the leader');
  // Zombies have no root directory.
  const processes = `for p in /proc/[0-9]*; do [ -e $p/root ] && grep -ls ${uid} $p/cgroup; done; true`;
  t.equal(await shell(follower, processes), '', 'the former pod is dead');
  t.ok(await onlyLeaderHolds(), 'the addresses have stayed');

  await cluster.heal();
  await waitFor(`${follower} to be Ready, and a candidate for the addresses`, async () => {
    const { members } = await cluster.report(follower);
    const routers = await shell(follower, 'cat /run/skein-daemons/keepalived/keepalived.conf');
    const isCandidate = addresses.every((address) => routers.includes(`${address}/`));
    return isCandidate && members.every(({ ready, connected }) => connected && ready === 'True');
  });
  await waitFor('the addresses to have one owner again', onlyLeaderHolds);
  await cluster.kubectl(['delete', 'statefulset', 'db'], { host: leader });
}
