/** Which nodes notice NAT, and how their pod networks meet: workers, a poor link, a witness outside. */

import t, { type Test } from 'tap';
import { isUndialable } from '../../agents/common/undialable.ts';
import { KEYS_ANNOTATION } from '../../agents/node/network/encryption.ts';
import type { PathsReport } from '../../src/contracts/paths.ts';
import type { Node } from '../../src/resources/generated/kinds.ts';
import { ChaosNamespace } from './support/chaos.ts';
import { type ClusterOptions, TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

t.setTimeout(0);
const NO_LIMIT = { timeout: 0 };

async function startSites(t: Test, options: Omit<ClusterOptions, 'name'>) {
  const cluster = await TestCluster.start(t, { name: 'nat-sites', images: false, ...options });
  const nodes = async () =>
    (JSON.parse(await cluster.kubectl(['get', 'nodes', '-o', 'json'])) as { items: Node[] }).items;
  /** `count` pings between the two nodes' addresses in the pod network; one answer is enough. */
  const ping = async (from: string, to: string, count = 1) => {
    const [address = ''] = (await cluster.get<Node>('node', to)).spec.podCIDR?.split('/') ?? [];
    return cluster.onHost(from, ['busybox', 'ping', `-c${count}`, '-W2', '-s1300', address]);
  };
  /** `direct`, the name of the relay, or the transport if that is not WireGuard. */
  const pathOf = async (from: string, to: string) => {
    const report = await cluster.onHost('node1', [SKEIN, 'status', '--paths', '-o', 'json']);
    const { paths } = JSON.parse(report) as PathsReport;
    const pods = paths.find((path) => path.from === from && path.to === to)?.pods;
    return pods?.transport === 'wireguard' ? (pods.via ?? 'direct') : pods?.transport;
  };
  const meets = async (from: string, to: string, path: string) => {
    await waitFor(`${path} from ${from} to ${to}`, async () => (await pathOf(from, to)) === path);
    return waitFor(`${from} to reach ${to}`, () => ping(from, to));
  };
  const marked = async () => (await nodes()).filter(isUndialable).map((one) => one.metadata.name);
  return { cluster, nodes, ping, meets, marked };
}

await t.test(
  'nat: workers find their paths, which a poor link does not move',
  NO_LIMIT,
  async (t) => {
    const { cluster, nodes, ping, meets, marked } = await startSites(t, {
      nodes: 2,
      workers: 2,
      nats: [{ hosts: ['node2', 'node3'] }, { hosts: ['node4'], kind: 'symmetric' }],
    });
    t.ok(await meets('node3', 'node1', 'direct'));
    t.ok(await meets('node3', 'node2', 'direct'));
    t.ok(await meets('node3', 'node4', 'node1'));
    t.strictSame(await marked(), ['node2', 'node3', 'node4']);

    const published = async () =>
      (await nodes()).map(({ metadata: { annotations = {} }, status }) => [
        annotations[KEYS_ANNOTATION],
        status?.conditions?.find(({ type }) => type === 'NetworkUnavailable'),
      ]);
    await waitFor('the relays', async () =>
      (await published()).slice(1).every(([record]) => `${record}`.includes('"relays":["node1"]')),
    );
    const before = await published();
    await cluster.delay('node1', 'node4', 75, 2);
    t.ok(await ping('node3', 'node4', 20));
    await cluster.readdress('node4', cluster.spareAddress(0));
    t.ok(await meets('node3', 'node4', 'node1'), 'after a change of address');
    t.strictSame(await published(), before, 'nothing was written');

    const chaos = await ChaosNamespace.start(t, cluster, 'cut');
    // A worker with relayed peers; then the relay, whose peers all come from routers.
    for (const node of ['node4', 'node1']) {
      const fault = { action: 'partition', duration: '10s', allowQuorumLoss: true };
      await chaos.create('NodeChaos', node, { ...fault, target: { nodes: [node] } });
      await waitFor(`the cut of ${node}`, () => ping('node3', 'node4').then(() => false, Boolean));
      const status = await chaos.until('NodeChaos', node, 'Finished');
      t.has(status, { effect: 'Proven', counters: { nodesIsolated: 1, peersReached: 0 } }, node);
      t.ok(await meets('node3', 'node4', 'node1'), 'after the partition');
    }
  },
);

await t.test('nat: one site with a witness outside keeps VXLAN', NO_LIMIT, async (t) => {
  const { cluster, ping, meets, marked } = await startSites(t, {
    nodes: 2,
    witness: true,
    nats: [{ hosts: ['node1', 'node2'] }],
  });
  t.ok(await meets('node1', 'node2', 'vxlan'));
  t.ok(await ping('node2', 'node1', 3));
  t.strictSame(await marked(), []);
  t.notMatch(await cluster.onHost('node1', ['ip', 'link']), 'skein.wg');
});
