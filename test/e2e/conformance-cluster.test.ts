/** Conformance tests of running pods, except those of sig-node and sig-storage, on two nodes. */

import t from 'tap';
import { sideBySide } from './conformance/cases.ts';
import { NetClient, serverOn } from './conformance/clients.ts';
import { guestbookCase } from './conformance/guestbook.ts';
import { loadNetImage } from './conformance/images.ts';
import { placementCases } from './conformance/placement.ts';
import { preemptionCases } from './conformance/preemption.ts';
import { serviceCases, type World } from './conformance/services.ts';
import { TestCluster } from './support/cluster.ts';
import { TestPods } from './support/pods.ts';

const cluster = await TestCluster.start(t, { name: 'conf-cluster', nodes: 2 });
await loadNetImage(cluster);
const pods = await TestPods.start(t, cluster, 'cluster');
const nodes = cluster.hosts.map((name) => ({ name, address: cluster.address(name) }));
const [first = ''] = cluster.hosts;
const servers = await Promise.all(
  nodes.map(({ name }) => serverOn(t, pods, name, {}, { labels: { app: 'net' } })),
);
const world: World = {
  pods,
  nodes,
  servers,
  clients: {
    pod: await NetClient.start(t, pods, first),
    host: await NetClient.start(t, pods, first, true),
  },
};
await Promise.all(servers.map((server) => server.ready()));

const test = sideBySide(t, 6);
serviceCases(test, world);
placementCases(test, world);
preemptionCases(test, world);
guestbookCase(test, cluster);
