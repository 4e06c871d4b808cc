/**
 * A partitioned node continues by itself: across a crash of its process, across a power cut, and
 * without a needless restart when the others are back.
 */

import { readFile, rm, writeFile } from 'node:fs/promises';
import t from 'tap';
import type { Pod } from '../../src/resources/generated/kinds.ts';
import { openShop } from './ingress/shop.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import type { PodContainer } from './support/host-runtime.ts';
import { httpGet } from './support/http.ts';
import { SKEIN } from './support/program.ts';

const cluster = await TestCluster.start(t, { name: 'autonomy' });
const SERVICE_IP = '10.96.7.7';
const HOST_PORT = 8088;
const NODE_PORT = 30077;

/** A server that is bound to one node, and returns its name. */
const server = (name: string, host: string, hostPort = 0) => `
apiVersion: v1
kind: Pod
metadata: {name: ${name}, labels: {app: ${host}}}
spec:
  nodeSelector: {kubernetes.io/hostname: ${host}}
  terminationGracePeriodSeconds: 1
  tolerations: [{operator: Exists}]
  containers:
  - name: web
    image: k8s-demo:latest
    imagePullPolicy: IfNotPresent
    ports: [{containerPort: 3000${hostPort > 0 ? `, hostPort: ${hostPort}` : ''}}]
    envFrom: [{secretRef: {name: settings}}]
    volumeMounts: [{name: settings, mountPath: /settings}]
    readinessProbe: {httpGet: {path: /, port: 3000}, periodSeconds: 1, timeoutSeconds: 5}
  volumes: [{name: settings, secret: {secretName: settings}}]
---
`;

const service = (host: string) => `
apiVersion: v1
kind: Service
metadata: {name: local}
spec:
  type: NodePort
  clusterIP: ${SERVICE_IP}
  selector: {app: ${host}}
  ports: [{port: 80, targetPort: 3000, nodePort: ${NODE_PORT}}]
`;

const podOn = (name: string, host?: string) =>
  cluster.get<Pod>('pod', name, host === undefined ? {} : { host });

async function until(what: string, name: string, phase: (pod: Pod) => boolean, host?: string) {
  return waitFor(what, async () => {
    const pod = await podOn(name, host);
    return phase(pod) ? pod : undefined;
  });
}

const ready = ({ status }: Pod): boolean =>
  status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True') ?? false;

/** Sends a request from the host itself. */
const ask = (host: string, address: string) => httpGet(cluster, host, `http://${address}/`);

const running = (host: string) => cluster.runtimeOn(host).running();

const podsIn = (containers: readonly PodContainer[]): string[] => containers.map(({ pod }) => pod);

const givenUp = async (host: string, by: string) =>
  waitFor(`${by} to give ${host} up`, async () => {
    const status = await cluster.status(by);
    return status?.members.find(({ node }) => node === host)?.ready === 'Unknown';
  });

async function healed(host: string): Promise<void> {
  await cluster.heal();
  await waitFor('the node to be ready again', async () => {
    const status = await cluster.status(host);
    return status?.quorum && status.members.every((member) => member.ready === 'True');
  });
}

t.before(async () => {
  await cluster.kubectl(['create', 'secret', 'generic', 'settings', '--from-literal=word=flock']);
});

t.test(
  'autonomy: a process that dies and starts while cut off adopts its pods and serves',
  async (t) => {
    const host = 'node3';
    await cluster.apply(server('stays', host, HOST_PORT) + server('falls', host) + service(host));
    const stays = await until('the first pod', 'stays', ready);
    await until('the second pod', 'falls', ready);
    await waitFor('the service', () => ask(host, SERVICE_IP));
    const before = await running(host);

    await cluster.isolate(host);
    await givenUp(host, 'node1');
    await cluster.kill(host);
    t.match(await ask(host, SERVICE_IP), /hello/, 'no process: the service goes on');
    for (const address of ['127.0.0.1', cluster.address(host)]) {
      t.match(await ask(host, `${address}:${HOST_PORT}`), /hello/, 'and the host port');
    }
    await cluster.startHost(host);
    t.strictSame(await running(host), before, 'adopted: nothing is restarted');
    t.notOk((await cluster.report(host)).quorum, 'still cut off');
    // Containers that ended are restarted from the node's checkpoint.
    const old = before.find(({ pod }) => pod === 'falls');
    await cluster.runtimeOn(host).kill(old?.id ?? '');
    const again = await waitFor('the container to be started again', async () => {
      const now = await running(host);
      const fresh = now.find(({ pod, id }) => pod === 'falls' && id !== old?.id);
      return fresh && now.length === before.length ? now : undefined;
    });
    await waitFor('both to answer', async () => {
      const answers = new Set<string>();
      for (let call = 0; call < 12; call++) answers.add(await ask(host, SERVICE_IP));
      return answers.size === 2;
    });
    t.match(await ask(host, `${cluster.address(host)}:${NODE_PORT}`), /hello/, 'the node port');

    await healed(host);
    const after = await until('the first pod to be ready', 'stays', ready);
    t.equal(after.metadata.uid, stays.metadata.uid);
    t.equal(after.status?.containerStatuses?.[0]?.restartCount, 0);
    t.equal(after.status?.podIP, stays.status?.podIP);
    const fell = await until('the second pod to be ready', 'falls', ready);
    t.equal(fell.status?.containerStatuses?.[0]?.restartCount, 1, 'the restart is told afterwards');
    t.strictSame(await running(host), again, 'healing restarts nothing');
  },
);

t.test(
  'autonomy: a host that reboots while cut off brings its pods and services back',
  async (t) => {
    const host = 'node2';
    await cluster.kubectl(['delete', 'service', 'local']);
    await cluster.apply(server('returns', host, HOST_PORT) + service(host));
    const pod = await until('the pod', 'returns', ready);
    await waitFor('the service', () => ask(host, SERVICE_IP));

    await cluster.isolate(host);
    await givenUp(host, 'node1');
    await cluster.kill(host, true);
    await cluster.startHost(host);
    t.notOk((await cluster.report(host)).quorum, 'still cut off');
    const back = await waitFor('the pod to run again', async () => {
      const now = await running(host);
      return now.length > 0 ? now : undefined;
    });
    t.match(await waitFor('the service', () => ask(host, SERVICE_IP)), /hello/);
    t.match(await ask(host, `${cluster.address(host)}:${NODE_PORT}`), /hello/, 'the node port');
    t.match(await ask(host, `${cluster.address(host)}:${HOST_PORT}`), /hello/, 'the host port');
    const command = ['sh', '-c', 'echo $word; cat /settings/word'];
    t.equal(await cluster.runtimeOn(host).exec(back[0]?.id, command), 'flock\nflock');

    await healed(host);
    const after = await until('the pod to be ready', 'returns', ready);
    t.equal(after.metadata.uid, pod.metadata.uid, 'the same pod');
    t.equal(after.status?.podIP, pod.status?.podIP, 'at the same address');
    t.equal(after.status?.containerStatuses?.[0]?.restartCount, 1);
    t.strictSame(await running(host), back, 'healing restarts nothing');
    const fromOther = await waitFor('the rules of node1', () => ask('node1', SERVICE_IP));
    t.match(fromOther, /hello/, 'others reach it again');
  },
);

t.test('autonomy: what the cluster decided meanwhile is done when the node is back', async (t) => {
  const host = 'node3';
  await cluster.isolate(host);
  await givenUp(host, 'node1');
  await cluster.kill(host);
  const force = ['--grace-period=0', '--force'];
  await cluster.kubectl(['delete', 'pod', 'falls', ...force], { host: 'node1' });
  await cluster.startHost(host);
  const before = await running(host);
  t.strictSame(podsIn(before), ['falls', 'stays'], 'it cannot know yet');
  await healed(host);
  await waitFor('the deleted pod to be ended', async () => {
    const now = await running(host);
    return !podsIn(now).includes('falls');
  });
  t.strictSame(
    await running(host),
    before.filter(({ pod }) => pod === 'stays'),
    'and only that',
  );
});

t.test('autonomy: a static pod runs on a host that is cut off, and all see it later', async (t) => {
  const host = 'node2';
  const name = `static-${host}`;
  const manifest = `${cluster.directory(host)}/root/var/lib/skein/manifests/static.yaml`;
  await cluster.isolate(host);
  await cluster.kill(host);
  await writeFile(
    manifest,
    `
apiVersion: v1
kind: Pod
metadata: {name: static}
spec:
  terminationGracePeriodSeconds: 1
  containers: [{name: web, image: 'k8s-demo:latest', imagePullPolicy: IfNotPresent}]
`,
  );
  await cluster.startHost(host);
  const runs = async () => podsIn(await running(host)).includes(name);
  await waitFor('the static pod to run', runs);
  t.notOk((await cluster.report(host)).quorum, 'still cut off');
  const before = await running(host);

  await healed(host);
  const mirror = await until('its mirror', name, ready, 'node1');
  t.match(mirror.metadata.ownerReferences, [{ kind: 'Node', name: host }]);
  await cluster.kubectl(['delete', 'pod', name]);
  const another = (pod: Pod) => ready(pod) && pod.metadata.uid !== mirror.metadata.uid;
  await until('another mirror', name, another);
  t.strictSame(await running(host), before, 'the pod itself went on');
  t.match(await cluster.kubectl(['exec', name, '--', 'echo', 'here']), 'here');
  await rm(manifest);
  await waitFor('the pod to end', async () => !(await runs()));
  await waitFor('its mirror to go', async () => {
    const { stdout } = await cluster.tryKubectl(['get', 'pod', name, '--ignore-not-found']);
    return stdout === '';
  });
});

t.test(
  'autonomy: a fencing lease kills a pod without Skein and its runtime, then it is replaced',
  async (t) => {
    await cluster.apply(`
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}, annotations: {skein.io/fencing-lease-seconds: '8'}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: db, image: 'k8s-demo:latest', imagePullPolicy: IfNotPresent}]
`);
    const { metadata, spec } = await until('db-0 to be ready', 'db-0', ready);
    await cluster.kubectl(['wait', 'pod/db-0', '--for=condition=skein.io/FencingLease']);
    const host = spec.nodeName ?? '';
    const other = cluster.hosts.find((one) => one !== host);
    const shell = (script: string) => cluster.onHost(host, ['sh', '-c', script]);
    // Zombies have no root directory.
    const processes = () =>
      shell(
        `for p in /proc/[0-9]*; do [ -e $p/root ] && grep -ls ${metadata.uid} $p/cgroup; done; true`,
      );
    t.not(await processes(), '', 'the pod has processes');

    await cluster.isolate(host);
    await cluster.kill(host);
    await cluster.hangRuntime(host);
    await waitFor('its processes to be killed', async () => (await processes()) === '');
    t.equal((await podOn('db-0', other)).metadata.uid, metadata.uid, 'killed before it is deleted');
    await cluster.pause(host, false);
    await cluster.startHost(host);
    const isSuccessor = (pod: Pod) => ready(pod) && pod.metadata.uid !== metadata.uid;
    t.not((await until('another db-0', 'db-0', isSuccessor, other)).spec.nodeName, host);
    await waitFor('the restarted node to refuse the pod of its checkpoint', async () => {
      const log = await readFile(`${cluster.directory(host)}/skein.log`, 'utf8');
      return log.includes("the pod's fencing lease has expired");
    });
    t.equal(await processes(), '', 'it stays dead');

    await healed(host);
    await waitFor('watchdog and record to be removed', async () => {
      return (
        (await shell('find /run/skein-fencing /var/lib/skein/pods/fencing -mindepth 1')) === ''
      );
    });
  },
);

t.test(
  'autonomy: a host that returns alone serves the shop, and says what it does not',
  async (t) => {
    const host = 'node1';
    const shop = await openShop(t, cluster, { hosts: [host, 'node2'] });
    await shop.untilServedBy(host, 'node2');
    const inTill = (script: string) => cluster.runtimeOn(host).shell('till', script);
    const connectToApi = () => inTill(`nc -w 2 ${cluster.address(host)} 6443 -e echo`);
    await connectToApi();
    await cluster.apply(`
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: only-names, namespace: shop}
spec: {podSelector: {}, policyTypes: [Egress], egress: [{ports: [{port: 53, protocol: UDP}]}]}
`);
    const formerIp = await inTill('hostname -i');
    // As after an orderly shutdown, the stored state has neither its proxy, its pod nor its address.
    await cluster.kill(host);
    await cluster.startHost(host, ['--ingress=off']);
    await inTill('echo >/closed');
    await waitFor(
      'the address to be withdrawn',
      async () => (await shop.localCondition())?.status === 'False',
    );
    // After a further write, the host's log holds that one as committed.
    await cluster.kubectl(['label', 'namespace', 'shop', 'closed=true']);
    for (const one of cluster.hosts) await cluster.kill(one, true);
    await rm(`${cluster.directory(host)}/root/var/lib/skein/network/addresses.json`);

    await cluster.startHost(host);
    await shop.untilServedBy(host);
    const stored = '/api/v1/namespaces/shop/services/local?resourceVersion=0';
    t.match(await cluster.kubectl(['get', '--raw', stored], { host }), 'WaitingForNodes');
    const ip = await inTill('hostname -i');
    t.not(ip, formerIp, 'the pod has another address than is stored');
    const answer = await inTill('nslookup -type=a till-node1.shop.svc.cluster.local');
    t.match(answer, new RegExp(`${ip.trim()}\\b`));
    await t.rejects(connectToApi(), /timed out/, 'the policy holds');
    t.notMatch(await shop.untilSaid(host, 'shop/till-node2'), /till-node1|shop\/local/);
    t.match((await cluster.tryOnHost(host, [SKEIN, 'why'])).stdout, 'shop/till-node2');

    await Promise.all(['node2', 'node3'].map((one) => cluster.startHost(one)));
    await healed(host);
    await shop.untilServedBy(host, 'node2');
    t.equal((await shop.holders()).length, 1);
    t.notMatch(JSON.stringify((await cluster.report(host)).health), 'serving');
  },
);
