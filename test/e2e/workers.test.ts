/**
 * Workers on real hosts. Of four nodes with `--replicas-max 3` the cluster makes one a worker; the fifth
 * host joins with a token of `--role worker`.
 */

import { readdir, readFile, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import t from 'tap';
import { ROLE_LABEL } from '../../agents/common/node-role.ts';
import { DEFAULT_DATA_DIR } from '../../src/control/client.ts';
import { labKubeconfig } from '../../src/lab/index.ts';
import type { Endpoints, Node, Pod } from '../../src/resources/generated/kinds.ts';
import { openShop } from './ingress/shop.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { httpGet } from './support/http.ts';
import { SKEIN } from './support/program.ts';

const cluster = await TestCluster.start(t, {
  name: 'workers',
  nodes: 4,
  workers: 1,
  flags: ['--replicas-max=3'],
});
const UNTRUSTED = 'node5';
const SERVICE_IP = '10.96.7.7';
const TOKEN = '/var/run/secrets/kubernetes.io/serviceaccount/token';

const skein = (host: string, ...args: string[]) => cluster.tryOnHost(host, [SKEIN, ...args]);
const exec = (pod: string, script: string) =>
  cluster.kubectl(['exec', pod, '--', 'sh', '-c', script]);
const dataOf = (host: string) => `${cluster.directory(host)}/root${DEFAULT_DATA_DIR}`;

async function roles(): Promise<Record<string, string | undefined>> {
  const { items } = JSON.parse(await cluster.kubectl(['get', 'nodes', '-o', 'json'])) as {
    items: Node[];
  };
  return Object.fromEntries(
    items.map(({ metadata }) => [metadata.name, metadata.labels?.[ROLE_LABEL]]),
  );
}

const readyIs = (host: string, status: string) =>
  waitFor(`${host} to have Ready=${status}`, async () => {
    const { members } = await cluster.report('node1');
    return members.find(({ node }) => node === host)?.ready === status;
  });

async function readyPod(name: string): Promise<Pod> {
  await cluster.kubectl(['wait', '--for=condition=Ready', `pod/${name}`, '--timeout=55s']);
  return cluster.get<Pod>('pod', name);
}

/** A server on one node. `more` is added to the container, `volumes` to the pod. */
const server = (name: string, host: string, more = '', volumes = '[]') => `
apiVersion: v1
kind: Pod
metadata: {name: ${name}, labels: {app: ${name}}}
spec:
  nodeSelector: {kubernetes.io/hostname: ${host}}
  terminationGracePeriodSeconds: 1
  tolerations: [{operator: Exists}]
  volumes: ${volumes}
  containers:
  - {name: web, image: "k8s-demo:latest", imagePullPolicy: IfNotPresent, ${more}}
---
`;

const OBJECTS = `
apiVersion: v1
kind: Service
metadata: {name: edge}
spec: {clusterIP: ${SERVICE_IP}, selector: {app: edge}, ports: [{port: 80, targetPort: 3000}]}
---
apiVersion: v1
kind: Service
metadata: {name: core}
spec: {selector: {app: core}, ports: [{port: 80, targetPort: 3000}]}
---
apiVersion: v1
kind: Secret
metadata: {name: settings}
stringData: {word: flock}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
`;

let trusted = '';

t.test('three nodes are replicas, and the others workers without keys', async (t) => {
  const found = await waitFor('all labels', async () => {
    const now = await roles();
    return Object.values(now).every(Boolean) && now;
  });
  t.strictSame(Object.values(found).sort(), [
    ...['replica', 'replica', 'replica', 'untrusted-worker', 'worker'],
  ]);
  t.equal(found[UNTRUSTED], 'untrusted-worker');
  trusted = Object.keys(found).find((name) => found[name] === 'worker') ?? '';
  t.match((await skein('node1', 'status')).stdout, /node5 +untrusted-worker +yes +True/);
  const { version, members } = await cluster.report('node1');
  t.equal(members.find(({ node }) => node === UNTRUSTED)?.version, version);
  for (const host of [trusted, UNTRUSTED]) {
    t.notMatch(await readFile(`${dataOf(host)}/cluster.json`, 'utf8'), /PRIVATE KEY|secretsKey/);
    t.notOk((await readdir(dataOf(host))).includes('consensus'), `${host} has no log`);
    t.equal((await skein(host, 'status', '--check')).code, 0, `${host} reports no fault`);
  }
  t.match(await skein(UNTRUSTED, 'token', 'create'), {
    code: 1,
    stderr: /node5 is a worker.* run this command on a replica: node1, node\d, node\d/,
  });
  const { subsets = [] } = await cluster.get<Endpoints>('endpoints', 'kubernetes');
  t.equal(subsets[0]?.addresses?.length, 3, 'only replicas serve the API to pods');
  t.match(await cluster.kubectl(['get', 'nodes'], { host: UNTRUSTED }), /node5 +Ready/);
});

t.test('a pod on an untrusted worker has all that it has on a replica', async (t) => {
  const uses = `envFrom: [{secretRef: {name: settings}}], volumeMounts: [{name: data, mountPath: /data}]`;
  const volumes = '[{name: data, persistentVolumeClaim: {claimName: data}}]';
  await cluster.apply(
    OBJECTS +
      server('edge', UNTRUSTED, uses, volumes) +
      server('core', 'node1') +
      server('other', trusted),
  );
  await Promise.all(['edge', 'core', 'other'].map(readyPod));
  t.equal(await exec('edge', 'echo $word >/data/word; cat /data/word'), 'flock\n');
  t.match(await exec('edge', `cat ${TOKEN}`), /^eyJ/);
  const get = (from: string, name: string) => exec(from, `timeout 2 wget -q -O- http://${name}`);
  t.match(await waitFor('core, from the worker', () => get('edge', 'core')), /hello/);
  t.match(await waitFor('the worker, from a replica', () => get('core', 'edge')), /hello/);
  t.match(await waitFor('the worker, from another', () => get('other', 'edge')), /hello/);
  await cluster.kubectl(['logs', 'edge']);
  t.match(await waitFor('usage', () => cluster.kubectl(['top', 'pod', 'edge'])), /edge +\d+m/);

  await cluster.apply(`
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: from-core}
spec: {podSelector: {matchLabels: {app: edge}}, ingress: [{from: [{podSelector: {matchLabels: {app: core}}}]}]}
`);
  await waitFor('the policy', () =>
    get('other', 'edge').then(
      () => false,
      () => true,
    ),
  );
  t.match(await get('core', 'edge'), /hello/, "the worker knows the policy's peer");
  await cluster.kubectl(['delete', 'networkpolicy', 'from-core']);
  await waitFor('the end of the policy', () => get('other', 'edge'));
});

t.test('a Service of a further ServiceCIDR is reached from replicas and workers', async (t) => {
  await cluster.apply(`
apiVersion: networking.k8s.io/v1
kind: ServiceCIDR
metadata: {name: more}
spec: {cidrs: [10.97.0.0/24]}
---
apiVersion: v1
kind: Service
metadata: {name: 2nd}
spec: {clusterIP: 10.97.0.7, selector: {app: core}, ports: [{port: 80, targetPort: 3000}]}
`);
  t.match(await cluster.kubectl(['get', 'ipaddress', '10.97.0.7']), 'services/default/2nd');
  for (const from of ['edge', 'core', 'other']) {
    const get = () => exec(from, 'timeout 2 wget -q -O- http://2nd');
    t.match(await waitFor(`the Service, from ${from}`, get), /hello/);
  }
  t.match(await exec('edge', 'nslookup 10.97.0.7'), '2nd.default.svc.cluster.local');
  const isRouted = async () => {
    const script = 'ip route show table default; nft list chain ip skein refuse_output';
    const shown = await cluster.onHost(UNTRUSTED, ['sh', '-c', script]);
    return [/^10.97.0.0\/24 dev/m.test(shown), /daddr.*10\.97\.0\./.test(shown)];
  };
  await waitFor('the range at a worker', async () => (await isRouted()).every(Boolean));
  await cluster.kubectl(['delete', 'service/2nd', 'servicecidr/more']);
  await waitFor('the end of the range', async () => !(await isRouted()).some(Boolean));
});

t.test('an untrusted worker takes labels, a limit of pods, sysctls and a cloud', async (t) => {
  await cluster.stopHost(UNTRUSTED);
  t.match(await skein(UNTRUSTED, 'up', `--node-label=${ROLE_LABEL}=replica`), {
    code: 1,
    stderr: /--node-label: expected labels that a node may give itself/,
  });
  await cluster.startHost(UNTRUSTED, [
    ...['--node-label=disk=ssd', '--max-pods=20', '--allowed-unsafe-sysctls=net.core.somaxconn'],
    ...['--cloud-provider=external', '--provider-id=test://5'],
  ]);
  const node = await waitFor('the new limit', async () => {
    const found = await cluster.get<Node>('node', UNTRUSTED);
    return found.status?.allocatable?.['pods'] === '20' && found;
  });
  t.match(node, { metadata: { labels: { disk: 'ssd' } }, spec: { providerID: 'test://5' } });
  const setAddresses = (addresses: unknown) =>
    cluster.kubectl([
      ...['patch', 'node', UNTRUSTED, '--subresource=status', '--type=merge'],
      ...['-p', JSON.stringify({ status: { addresses } })],
    ]);
  await setAddresses([{ type: 'ExternalIP', address: cluster.address(UNTRUSTED) }]);
  const sysctls = 'securityContext: {sysctls: [{name: net.core.somaxconn, value: "777"}]}';
  await cluster.apply(server('tuned', UNTRUSTED).replace('spec:', `spec:\n  ${sysctls}`));
  const { status } = await readyPod('tuned');
  t.equal(await exec('tuned', 'cat /proc/sys/net/core/somaxconn'), '777\n');
  for (const from of ['core', 'other']) {
    const get = () => exec(from, `timeout 2 wget -q -O- http://${status?.podIP}:3000`);
    t.match(await waitFor(`the pod, from ${from}`, get), /hello/);
  }
  await cluster.kubectl(['delete', 'pod', 'tuned']);
  await setAddresses(node.status?.addresses);
});

t.test('status --check at a worker fails during an outage, and names no object', async (t) => {
  const untilCheck = (host: string, code: number) =>
    waitFor(`exit code ${code} at ${host}`, async () => {
      const result = await skein(host, 'status', '--check');
      return result.code === code && result.stdout;
    });
  await cluster.kubectl(['set', 'selector', 'service/core', 'app=croe']);
  t.match(await untilCheck('node1', 1), 'Service default/core fails');
  for (const host of [trusted, UNTRUSTED]) {
    const { code, stdout } = await skein(host, 'status', '--check');
    t.equal(code, 1, host);
    t.match(
      stdout,
      /^WARN +cluster: 1 outage is hidden from workers; see \S*skein why on a replica$/m,
    );
  }
  await cluster.kubectl(['set', 'selector', 'service/core', 'app=core']);
  t.match(await untilCheck(UNTRUSTED, 0), 'every node is ready');
});

t.test(
  "an untrusted worker's kubelet port serves its pages to those who may read them",
  async (t) => {
    const { status } = await cluster.get<Node>('node', UNTRUSTED);
    const port = status?.daemonEndpoints?.kubeletEndpoint?.Port;
    const server = `--server=https://${cluster.address(UNTRUSTED)}:${port}`;
    const page = (path: string) =>
      cluster.kubectl([server, 'get', '--raw', path], { host: 'node1' });
    t.match(await page('/metrics/resource'), /container_memory_working_set_bytes.*pod="edge"/);
    t.match(await page('/metrics/cadvisor'), /container_cpu_usage_seconds_total.*pod="edge"/);
    t.match(JSON.parse(await page('/stats/summary')), { node: { nodeName: UNTRUSTED } });
  },
);

t.test(
  'a worker that reboots while cut off brings back its pods, Services and names',
  async (t) => {
    const before = await readyPod('edge');
    await cluster.isolate(UNTRUSTED);
    await readyIs(UNTRUSTED, 'Unknown');
    await cluster.kill(UNTRUSTED, true);
    await cluster.startHost(UNTRUSTED);
    t.match(await skein(trusted, 'status', '--check'), { code: 1, stdout: /node5 is not ready/ });
    t.match(await skein(UNTRUSTED, 'status'), {
      stdout: /FAILED quorum: no replica serves this worker/,
    });
    const { stdout: diagnosis } = await skein(UNTRUSTED, 'doctor');
    t.match(diagnosis, /run \S*skein status on a replica/);
    t.notMatch(diagnosis, /skein (remove|recover)/);
    t.match(
      await waitFor('the Service', () => httpGet(cluster, UNTRUSTED, `http://${SERVICE_IP}/`)),
      /hello/,
    );
    const inPod = (script: string) => cluster.runtimeOn(UNTRUSTED).shell('web', script);
    t.match(await inPod(`echo $word; cat /data/word ${TOKEN}`), /^flock\nflock\neyJ/);
    t.match(
      await waitFor('the name', () => inPod('timeout 2 wget -q -O- http://edge.default')),
      /hello/,
    );
    await cluster.heal();
    await readyIs(UNTRUSTED, 'True');
    t.equal((await readyPod('edge')).metadata.uid, before.metadata.uid);
  },
);

t.test(
  'a trusted worker serves routes and addresses, also after a reboot while cut off',
  async (t) => {
    const pool = { nodeSelector: { [ROLE_LABEL]: 'worker' } };
    const shop = await openShop(t, cluster, { hosts: [trusted, UNTRUSTED], pool });
    await shop.untilServedBy(trusted, UNTRUSTED);
    t.strictSame(await shop.holders(), [trusted]);
    t.match((await shop.localCondition())?.message, 'node5 is an untrusted worker');

    await cluster.isolate(trusted);
    await shop.untilServedBy(trusted);
    await readyIs(trusted, 'Unknown');
    await cluster.kill(trusted, true);
    await cluster.startHost(trusted);
    await shop.untilServedBy(trusted);
    t.notMatch(await shop.untilSaid(trusted, 'shop/till-node5'), `till-${trusted}`);
    await cluster.heal();
    await shop.untilServedBy(trusted, UNTRUSTED);
    await readyPod('other');
  },
);

t.test('after a rotation the pods of workers have new credentials, also if cut off', async (t) => {
  const credentialsOf = async (pod: string) => ({
    token: await exec(pod, `cat ${TOKEN}`),
    ca: await exec(pod, `cat ${dirname(TOKEN)}/ca.crt`),
  });
  const before = { other: await credentialsOf('other'), edge: await credentialsOf('edge') };
  await cluster.isolate(UNTRUSTED);
  await readyIs(UNTRUSTED, 'Unknown');
  t.match(await skein('node1', 'rotate', '--revoke'), { code: 0 });
  await labKubeconfig(cluster.name);
  await cluster.heal();
  await readyIs(UNTRUSTED, 'True');
  for (const [pod, old] of Object.entries(before)) {
    const { token, ca } = await waitFor(`new credentials in ${pod}`, async () => {
      const now = await credentialsOf(pod);
      return now.token !== old.token && now.ca !== old.ca && now;
    });
    const file = `${cluster.directory('node1')}/${pod}.crt`;
    await writeFile(file, ca);
    const server = `--server=https://${cluster.address('node1')}:6443`;
    const asPod = ['--kubeconfig=/dev/null', server, `--certificate-authority=${file}`];
    const ask = (bearer: string) =>
      cluster.tryKubectl([...asPod, `--token=${bearer}`, 'get', '--raw', '/api']);
    t.match(await ask(token), { code: 0 }, pod);
    t.match(await ask(old.token), { code: 1, stderr: /must be logged in/ }, pod);
  }
});

t.test('when a replica is removed the trusted worker takes its place', async (t) => {
  const containers = await cluster.containers(trusted);
  const gone = ['node2', 'node3', 'node4'].find((host) => host !== trusted) ?? '';
  t.match(await skein('node1', 'remove', gone), { code: 0 });
  await waitFor('a third voter', async () => {
    const { members } = await cluster.report(trusted);
    return members.find(({ node }) => node === trusted)?.role === 'voter';
  });
  t.has(await roles(), { [trusted]: 'replica', [UNTRUSTED]: 'untrusted-worker' });
  t.strictSame(await cluster.containers(trusted), containers, 'its pods were not restarted');
  const read = ['get', 'secret', 'settings', '-o', 'jsonpath={.data.word}'];
  await cluster.kubectl(['config', 'unset', `clusters.${trusted}.tls-server-name`]);
  t.equal(await cluster.kubectl(read, { host: trusted }), btoa('flock'), 'it has the keys');
});

t.test('a removed worker ends its pods and stops', async (t) => {
  await cluster.kubectl(['delete', 'pod', 'edge']);
  await cluster.kubectl(['delete', 'pvc', 'data']);
  await waitFor('the volume to be reclaimed', async () => {
    const left = await readdir(`${dataOf(UNTRUSTED)}/volumes`);
    return (
      left.every((name) => !name.startsWith('pvc-')) &&
      (await cluster.kubectl(['get', 'pv', '-o', 'name'])) === ''
    );
  });
  await cluster.apply(server('last', UNTRUSTED));
  await readyPod('last');
  t.match(await skein('node1', 'remove', UNTRUSTED, '--compromised'), {
    code: 0,
    stdout: /need no rotation/,
  });
  await cluster.ended(UNTRUSTED);
  t.strictSame(await cluster.containers(UNTRUSTED), []);
  t.notOk(UNTRUSTED in (await roles()));
});
