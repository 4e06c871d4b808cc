/**
 * A board with 512 MB and no swap, and default settings: ten small pods behind an Ingress, their
 * roll-out, and their return after a power cut. Nothing is killed, evicted or restarted for it.
 */

import type { CoreV1EventList, V1Pod, V1PodList } from '@kubernetes/client-node';
import t, { type Test } from 'tap';
import { runCommand } from '../../src/lib/linux/command.ts';
import { isReady } from '../e2e/support/pods.ts';
import { eventually, runOnServer, type Server } from './support/server.ts';

const MEMORY_MIB = 512;
const PODS = 10;
const UNITS = ['skein', 'docker', 'containerd'];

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
await runOnServer(t, options, { size, tenPods, rollOut, powerCut });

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
