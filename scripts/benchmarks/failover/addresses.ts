/**
 * Measures the outage when an address moves between nodes, for the API's address and the Ingresses'
 * address.
 */

import { connect } from 'node:net';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import type { LabCluster } from '../../../src/lab/cluster.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import type { Ingress } from '../../../src/resources/generated/kinds.ts';
import { limitRow } from '../common/limits.ts';
import type { Row } from '../common/report.ts';
import { longestGap, mend, type Probe, type Scene } from './scene.ts';

type Fault = (cluster: LabCluster, owner: string) => Promise<unknown>;

const INGRESSES = '/apis/networking.k8s.io/v1/namespaces/default/ingresses';
/** Short enough that a request to a dead host times out before the kernel retransmits its SYN. */
const PROBE_DEADLINE_MS = 600;
/**
 * Stops all HAProxy processes before killing them. Otherwise the master and its workers would exit
 * with each other, and `kill` would fail for a process that is already gone.
 */
const KILL_PROXY = 'pids=$(pidof haproxy); kill -STOP $pids && kill -9 $pids';

const powerCut: Fault = (cluster, owner) => cluster.kill(owner, true);
const OF_API: Readonly<Record<string, Fault>> = {
  "the owner's process is killed": (cluster, owner) => cluster.kill(owner),
  "the owner's process freezes": (cluster, owner) => cluster.pause(owner, true),
  'the owner is cut off': (cluster, owner) => cluster.isolate(owner),
  'the owner loses power': powerCut,
};

/** Gives the cluster an API address and a pool, and causes each fault at their owners. */
export async function* benchAddresses({ cluster, client }: Scene): AsyncGenerator<Row> {
  const apiAddress = cluster.spareAddress(0);
  await cluster.stopHost('node1');
  await cluster.startHost('node1', [
    `--api-address=${apiAddress}`,
    `--load-balancer-addresses=${cluster.spareAddress(1)}-${cluster.spareAddress(2)}`,
  ]);
  const gapAt = async (address: string, probe: Probe, fault: Fault) => {
    await cluster.settled();
    const owner = await ownerOf(cluster, address);
    const ms = await longestGap(probe, () => fault(cluster, owner));
    await mend(cluster);
    return [ms];
  };

  const ip = await startIngress(client);
  const accepts = () => connects(ip);
  const killProxy: Fault = (_, owner) => cluster.onHost(owner, ['sh', '-c', KILL_PROXY]);
  const what = 'no connection at the address of an Ingress';
  const restartMs = await gapAt(ip, accepts, killProxy);
  yield limitRow(`${what}: the owner's HAProxy is killed`, restartMs, { worstMs: 5000 });
  const moveMs = await gapAt(ip, accepts, powerCut);
  yield limitRow(`${what}: the owner loses power`, moveMs, { worstMs: 2000 });

  const server = new URL(`https://${apiAddress}:6443`);
  const atAddress = new ApiClient(new Map([['api', server]]), client.credentials);
  const call = { deadlineMs: PROBE_DEADLINE_MS };
  const reads = async () =>
    (await atAddress.call('api', '/api/v1/namespaces/default', call)).code === 200;
  try {
    for (const [how, fault] of Object.entries(OF_API)) {
      const ms = await gapAt(apiAddress, reads, fault);
      yield limitRow(`no answer at the API's address: ${how}`, ms, { worstMs: 10_000 });
    }
  } finally {
    atAddress.close();
  }
}

/**
 * Creates an Ingress, and returns its address from the pool. It accepts connections even without a
 * backend.
 */
async function startIngress(client: ApiClient): Promise<string> {
  const spec = { defaultBackend: { service: { name: 'none', port: { number: 80 } } } };
  const body = { metadata: { name: 'shop' }, spec };
  await client.json('node2', INGRESSES, { method: 'POST', body });
  return waitUntil('the address of the Ingress', async () => {
    const { status } = await client.json<Ingress>('node2', `${INGRESSES}/shop`);
    const [only, ...more] = status?.loadBalancer?.ingress ?? [];
    const isOfNode = [...client.servers.values()].some(({ hostname }) => hostname === only?.ip);
    return more.length === 0 && !isOfNode && only?.ip;
  });
}

/** Waits until exactly one node has the address, and every node is ready to take it over. */
function ownerOf(cluster: LabCluster, address: string): Promise<string> {
  return waitUntil(`one owner of ${address}`, async () => {
    const look = `{ pidof keepalived && pidof haproxy; } > /dev/null && ip address show to ${address}`;
    const shown = await Promise.all(
      cluster.hosts.map((host) => cluster.onHost(host, ['sh', '-c', look])),
    );
    const owners = cluster.hosts.filter((_, index) => shown[index] !== '');
    return owners.length === 1 && owners[0];
  });
}

function connects(host: string): Promise<boolean> {
  const socket = connect({ host, port: 80, timeout: PROBE_DEADLINE_MS });
  return new Promise<boolean>((resolve) => {
    socket.once('connect', () => resolve(true));
    socket.once('timeout', () => resolve(false)).on('error', () => resolve(false));
  }).finally(() => socket.destroy());
}
