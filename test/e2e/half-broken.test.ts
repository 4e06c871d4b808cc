/**
 * Half-broken nodes with real containers, CNI plugins and keepalived. `scripts/chaos site --only
 * lasting` has the whole range of faults.
 */

import t from 'tap';
import type { Node, Pod } from '../../agents/common/kinds.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { httpGet } from './support/http.ts';
import { SKEIN } from './support/program.ts';

const POOL_DEFINITION = new URL(
  '../../agents/cluster/load-balancer/address-pool-definition.yaml',
  import.meta.url,
).pathname;

const cluster = await TestCluster.start(t, { name: 'half-broken', faults: true });
const kubectl = (line: string, host: string) => cluster.kubectl(line.split(' '), { host });
const list = async <T>(line: string, host: string): Promise<T[]> =>
  JSON.parse(await kubectl(`get ${line} -o json`, host)).items;

/** `node:reason` for each impaired node. */
async function impaired(host: string): Promise<string> {
  return (await list<Node>('nodes', host))
    .flatMap(({ metadata, status }) => {
      const found = status?.conditions?.find((one) => one.type === 'Impaired');
      return found?.status === 'True' ? `${metadata.name}:${found.reason}` : [];
    })
    .join();
}

/** Three pods that spread over the nodes, if all nodes take pods. */
function deploy(name: string, host: string, more: object = {}): Promise<string> {
  const labels = { app: name };
  const spread = {
    maxSkew: 1,
    topologyKey: 'kubernetes.io/hostname',
    whenUnsatisfiable: 'DoNotSchedule',
    nodeTaintsPolicy: 'Honor',
    labelSelector: { matchLabels: labels },
  };
  const spec = {
    terminationGracePeriodSeconds: 0,
    topologySpreadConstraints: [spread],
    containers: [{ name: 'web', image: 'k8s-demo:latest', imagePullPolicy: 'IfNotPresent' }],
    ...more,
  };
  const template = { metadata: { labels }, spec };
  const metadata = { name };
  const ofDeployment = { replicas: 3, selector: { matchLabels: labels }, template };
  const deployment = { apiVersion: 'apps/v1', kind: 'Deployment', metadata, spec: ofDeployment };
  return cluster.apply(JSON.stringify(deployment), { host });
}

const untilRunning = (name: string, host: string) =>
  waitFor(`three pods of ${name} to run`, async () => {
    const running = (await list<Pod>(`pods -l app=${name}`, host)).filter(
      ({ metadata, status }) => status?.phase === 'Running' && !metadata.deletionTimestamp,
    );
    return running.length === 3 && running.map(({ spec }) => spec.nodeName).sort();
  });

t.test('a broken CNI plugin closes its node, and a broken pod closes none', async (t) => {
  t.setTimeout(0);
  const sysctls = [{ name: 'net.ipv4.ip_local_port_range', value: 'nonsense' }];
  await deploy('broken', 'node1', { securityContext: { sysctls } });
  await waitFor('its sandboxes to fail', async () => {
    return (
      (await list('events --field-selector=reason=FailedCreatePodSandBox', 'node1')).length > 2
    );
  });
  await cluster.onHost('node3', ['mount', '--bind', '/bin/false', '/usr/lib/cni/ptp']);
  await deploy('first', 'node1');
  t.notOk((await untilRunning('first', 'node1')).includes('node3'));
  t.equal(await impaired('node1'), 'node3:SandboxFails');
  const why = await cluster.tryOnHost('node1', [SKEIN, 'why', 'node', 'node3']);
  t.match(why.stdout, /node3 cannot start pods: the start of a test sandbox fails: .*ptp/);

  await kubectl('delete deployment broken first', 'node1');
  // The node may be running the plugin at this moment, which keeps the mount busy.
  await cluster.onHost('node3', ['umount', '--lazy', '/usr/lib/cni/ptp']);
  await waitFor('node3 to return', async () => (await impaired('node1')) === '');
  await deploy('web', 'node1');
  t.same(await untilRunning('web', 'node1'), cluster.hosts);
});

t.test('a node with a hung disk gives up its address, and returns by itself', async (t) => {
  t.setTimeout(0);
  const ip = cluster.spareAddress(0);
  await kubectl(`apply -f ${POOL_DEFINITION}`, 'node1');
  await kubectl(`wait --for=condition=Established -f ${POOL_DEFINITION}`, 'node1');
  const pool = { apiVersion: 'skein.io/v1', kind: 'AddressPool', metadata: { name: 'lab' } };
  await cluster.apply(JSON.stringify({ ...pool, spec: { addresses: [ip] } }));
  await kubectl('expose deployment web --type=LoadBalancer --port=80 --target-port=3000', 'node1');
  const onlyOwner = async () => {
    const listed = cluster.hosts.map((host) => cluster.onHost(host, ['ip', '-o', 'address']));
    const texts = await Promise.all(listed);
    const owners = cluster.hosts.filter((_, index) => texts[index]?.includes(` ${ip}/`));
    return owners.length === 1 && owners[0];
  };
  const broken = await waitFor('an owner of the address', onlyOwner);
  const healthy = cluster.hosts.find((host) => host !== broken) ?? '';

  await cluster.disk(broken, { name: 'hung' });
  await waitFor(
    'another owner',
    async () => ![broken, false].includes((await onlyOwner()) ?? false),
  );
  t.equal(await impaired(healthy), `${broken}:DiskFault`);
  t.ok(
    await waitFor('an answer at the address', () => httpGet(cluster, undefined, `http://${ip}/`)),
  );
  t.match((await cluster.tryOnHost(broken, [SKEIN, 'status'])).stdout, /disk-probe does not end/);

  await cluster.heal();
  await waitFor(`${broken} to return`, async () => (await impaired(healthy)) === '');
  await kubectl(`wait --for=condition=Ready node/${broken}`, healthy);
});
