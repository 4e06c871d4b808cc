/**
 * A board with 512 MB and no swap, and default settings: ten small pods behind an Ingress, their
 * roll-out, a store that is filled beside them, and their return after a power cut. Nothing is
 * killed, evicted or restarted for it.
 */

import {
  type CoreV1EventList,
  KubeConfig,
  type V1Pod,
  type V1PodList,
} from '@kubernetes/client-node';
import t, { type Test } from 'tap';
import { ApiClient } from '../../scripts/benchmarks/common/api-client.ts';
import { messageOf } from '../../src/lib/errors.ts';
import { attemptCommand, runCommand } from '../../src/lib/linux/command.ts';
import { isReady } from '../e2e/support/pods.ts';
import { SKEIN } from '../e2e/support/program.ts';
import { GUEST_DEADLINE_MS } from './support/guest.ts';
import { eventually, runOnServer, type Server } from './support/server.ts';

const MEMORY_MIB = 512;
const PODS = 10;
const UNITS = ['skein', 'docker', 'containerd'];
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
const LISTS = 150;
const WRITERS = 8;
const CONFIG_FILE = '/etc/skein/config.yaml';

const application = (image: string): string => `
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  replicas: ${PODS}
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      containers:
        - name: main
          image: '${image}'
          imagePullPolicy: IfNotPresent
          resources: { requests: { memory: 4Mi } }
          readinessProbe: { tcpSocket: { port: 3000 } }
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { selector: { app: web }, ports: [{ port: 80, targetPort: 3000 }] }
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: { name: web }
spec: { defaultBackend: { service: { name: web, port: { number: 80 } } } }
`;

const options = { name: 't-small', kernel: 'user-mode-linux', memoryMib: MEMORY_MIB } as const;
await runOnServer(t, options, { size, tenPods, rollOut, fullStore, powerCut });

async function size(t: Test, { guest }: Server): Promise<void> {
  const mib = async (name: string) =>
    Number(await guest.run(`awk '$1 == "${name}:" { print $2 / 1024 }' /proc/meminfo`));
  t.ok((await mib('MemTotal')) <= MEMORY_MIB, `the guest has at most ${MEMORY_MIB} MiB`);
  t.equal(await mib('SwapTotal'), 0, 'and no swap');
  const low = Number(await guest.run('cat /sys/fs/cgroup/skein.service/memory.low')) / 2 ** 20;
  t.ok(low > 0 && low <= MEMORY_MIB / 4, 'a quarter of it is protected for the node');
}

async function tenPods(t: Test, server: Server): Promise<void> {
  await deploy(server, 'k8s-demo:latest');
  await checkIngress(t, server, 'hello, I am k8s-demo');
  await checkUnharmed(t, server, { restarts: 0 });
}

async function rollOut(t: Test, server: Server): Promise<void> {
  await deploy(server, 'k8s-demo:latest');
  await deploy(server, 'k8s-demo:v2');
  await checkIngress(t, server, 'hello, I am k8s-demo version 2');
  await checkUnharmed(t, server, { restarts: 0 });
}

async function fullStore(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  await deploy(server, 'k8s-demo:v2');
  const api = connect(server);
  t.teardown(() => api.close());
  const fill = fillerOf(api);
  // On the board itself, a command would take as much memory as the whole store.
  const skein = (...args: string[]) =>
    attemptCommand(SKEIN, [...args, `--kubeconfig=${server.kubeconfig}`], {
      deadlineMs: GUEST_DEADLINE_MS,
    });
  const check = () => skein('status', '--check');
  const noteMemory = async (when: string) => {
    const peak = 'grep -E "VmHWM|RssAnon" /proc/$(systemctl show -P MainPID skein)/status';
    const memory = await guest.run(`${peak}; grep MemAvailable /proc/meminfo`);
    t.comment(`${when}: ${memory.replace(/\s+/g, ' ')}`);
  };
  await noteMemory('with ten pods');

  t.equal(await fill('small', 1_000, 1_000), undefined);
  t.equal(await fill('large', 100_000, 90), undefined);
  t.match((await check()).stdout, /space: .*nearly full/, 'the warning comes first');
  t.match(await skein('why'), { stdout: /nearly\s+full/ });
  const refusal = await fill('large', 100_000, 1_000);
  t.match(refusal, / 507 .* store is full: .* replica node1 can hold in its 4\d\d MiB/);
  t.comment(refusal);
  await noteMemory('with a full store');

  const list = () => api.send('GET', `${CONFIG_MAPS}?labelSelector=fill%3Dsmall`);
  const outcomes = await Promise.all(
    Array.from({ length: LISTS }, () => list().then((text) => text.endsWith(']}\n'), messageOf)),
  );
  const served = outcomes.filter((outcome) => outcome === true).length;
  const failed = outcomes.filter((outcome) => outcome !== true && !/: 429 /.test(`${outcome}`));
  t.strictSame(failed, [], `${served} of ${LISTS} lists were served, and the others got 429`);
  t.ok(served > 0);
  await noteMemory('after the lists');

  // Release 0.5.0 leaves such a store: it was filled under a larger quota.
  await restartWith(server, 'storeQuotaMib: 16');
  t.match(await fill('large', 100_000, 1_000), / 507 .* of 16.0 MiB/, 'a setting is obeyed');
  await restartWith(server, '');
  t.match(await check(), { error: /code 1$/, stdout: /space: the cluster's store is full/ });
  const [lost] = await podsOf(server);
  await server.kubectl(['delete', 'pod', lost?.metadata?.name ?? '', '--wait=false']);
  await untilPods(server, 'a replacement over the quota', (pods) => {
    const isOther = ({ metadata }: V1Pod) => metadata?.uid !== lost?.metadata?.uid;
    return pods.length === PODS && pods.every(isOther) && pods.every(isReady);
  });
  await checkIngress(t, server, 'hello, I am k8s-demo version 2');
  await noteMemory('over the quota, after a restart');

  await api.send('DELETE', `${CONFIG_MAPS}?labelSelector=fill%3Dlarge`);
  t.equal(await fill('small', 1_000, 1), undefined, 'deletions make room');
  await noteMemory('after the deletions');
  await checkUnharmed(t, server, { restarts: 0 });
}

/** The node and all its pods start at once. */
async function powerCut(t: Test, server: Server): Promise<void> {
  await deploy(server, 'k8s-demo:v2');
  await server.guest.cutPower();
  await server.guest.powerOn();
  await server.ready();
  await untilPods(server, 'the pods to be back', (pods) =>
    pods.every((pod) => isReady(pod) && restartsOf(pod) > 0),
  );
  await checkIngress(t, server, 'hello, I am k8s-demo version 2');
  await checkUnharmed(t, server, { restarts: 1 });
}

/** A client with a connection for each concurrent request, which costs the node the most. */
function connect({ kubeconfig }: Server): ApiClient {
  const config = new KubeConfig();
  config.loadFromFile(kubeconfig);
  const [cluster, user] = [config.getCurrentCluster(), config.getCurrentUser()];
  const { hostname: host, port } = new URL(cluster?.server ?? '');
  const decode = (data = '') => Buffer.from(data, 'base64').toString();
  const tls = {
    ca: decode(cluster?.caData),
    cert: decode(user?.certData),
    key: decode(user?.keyData),
  };
  return new ApiClient({ host, port: Number(port), ...tls }, GUEST_DEADLINE_MS);
}

/** Returns a function that creates labelled ConfigMaps, and resolves with the first refusal. */
function fillerOf(api: ApiClient) {
  let created = 0;
  return async (fill: string, bytes: number, count: number): Promise<string | undefined> => {
    const end = created + count;
    let refusal: string | undefined;
    const write = async () => {
      while (created < end && refusal === undefined) {
        const metadata = { name: `fill-${created++}`, labels: { fill } };
        const body = { metadata, data: { text: 'x'.repeat(bytes) } };
        await api.send('POST', CONFIG_MAPS, body).catch((error: unknown) => {
          refusal ??= messageOf(error);
        });
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, write));
    return refusal;
  };
}

async function restartWith(server: Server, setting: string): Promise<void> {
  await server.guest.run(`mkdir -p /etc/skein; touch ${CONFIG_FILE}
    sed -i /^storeQuotaMib/d ${CONFIG_FILE}; echo '${setting}' >>${CONFIG_FILE}
    systemctl restart skein`);
  await server.ready();
}

/** Resolves when the pods of `image` are Ready, and no others are left. */
async function deploy(server: Server, image: string): Promise<void> {
  await eventually('the service account', () => server.get('serviceaccount', 'default'));
  await server.apply(application(image));
  await untilPods(server, `${PODS} pods of ${image}`, (pods) => {
    const isNew = (pod: V1Pod) => isReady(pod) && pod.spec?.containers[0]?.image === image;
    return pods.length === PODS && pods.every(isNew);
  });
}

/** Rejects at once when a pod has failed, which would keep `hold` false until the deadline. */
async function untilPods(
  server: Server,
  what: string,
  hold: (pods: readonly V1Pod[]) => boolean,
): Promise<void> {
  const { evicted } = await eventually(what, async () => {
    const pods = await podsOf(server);
    const evicted = pods.find(({ status }) => status?.reason !== undefined);
    if (evicted || hold(pods)) return { evicted };
    throw new Error(JSON.stringify(pods.map(({ status }) => status)));
  });
  if (evicted) throw new Error(`${evicted.status?.reason}: ${evicted.status?.message}`);
}

async function checkIngress(t: Test, server: Server, greeting: string): Promise<void> {
  const request = ['-sSf', '--noproxy', '*', '-m20', `http://${server.guest.plan.address}/`];
  const answer = await eventually('the Ingress to answer', () => runCommand('curl', request));
  t.match(answer, new RegExp(`^${greeting} from web-`), 'the Ingress leads to a pod');
}

async function checkUnharmed(
  t: Test,
  server: Server,
  { restarts }: { readonly restarts: number },
): Promise<void> {
  const { guest } = server;
  t.equal(await guest.run('grep ^oom_kill /proc/vmstat'), 'oom_kill 0', 'no OOM kill');
  for (const unit of UNITS) {
    const state = await guest.run(`systemctl show --property=NRestarts,ActiveState ${unit}`);
    t.strictSame(state.split('\n').sort(), ['ActiveState=active', 'NRestarts=0'], unit);
  }
  const events = await server.kubectl(['get', 'events', '--all-namespaces', '--output=json']);
  const evictions = (JSON.parse(events) as CoreV1EventList).items.filter(({ reason = '' }) =>
    reason.startsWith('Evict'),
  );
  t.strictSame(evictions, [], 'no eviction threshold was met');
  const counts = (await podsOf(server)).map(restartsOf);
  t.strictSame(counts, Array(PODS).fill(restarts), `each pod has ${restarts} restarts`);
}

async function podsOf(server: Server): Promise<V1Pod[]> {
  return (JSON.parse(await server.kubectl(['get', 'pods', '--output=json'])) as V1PodList).items;
}

function restartsOf({ status }: V1Pod): number {
  return status?.containerStatuses?.[0]?.restartCount ?? 0;
}
