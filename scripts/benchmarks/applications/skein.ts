/** Power cuts of a Skein cluster of two machines and a witness. */

import type { V1Pod } from '@kubernetes/client-node';
import { waitUntil } from '../../../src/lab/wait.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';
import type { VolumeLab } from '../../../test/e2e/replicated-volumes/volume-lab.ts';
import type { Workload } from '../../../test/e2e/replicated-volumes/workload.ts';
import { waitFor } from '../../../test/e2e/support/cluster.ts';
import { isReady } from '../../../test/e2e/support/pods.ts';
import type { Probe } from '../failover/scene.ts';
import { commits, firstSuccess, getsPage, PooledConnection } from './clients.ts';
import type { SkeinCut, Victim } from './table.ts';
import { CLIENT, DATABASE, deployWorkloads, ECHO, WEB } from './workloads.ts';

type Roles = { readonly host: string; readonly survivor: string };

const IMAGE_COPY_DEADLINE_MS = 180_000;

/** Deploys the applications, and waits until Skein has copied their images to the second node. */
export async function prepareSkein(lab: VolumeLab, program: string): Promise<Workload> {
  const database = await deployWorkloads(lab, program);
  const address = lab.cluster.address(lab.soundHost);
  const sql = 'CREATE TABLE IF NOT EXISTS orders (id serial)';
  await waitUntil('the table', () => commits(address, DATABASE.nodePort, sql));
  for (const host of lab.hosts) {
    const inspect = ['docker', 'image', 'inspect', '--format={{.Id}}', WEB.image, DATABASE.name];
    const probe = () => lab.cluster.onHost(host, inspect);
    await waitFor(`the images on ${host}`, probe, IMAGE_COPY_DEADLINE_MS);
  }
  return database;
}

/** Moves the applications to the victim, cuts its power, and starts it again once all are back. */
export async function cutSkein(database: Workload, victim: Victim): Promise<SkeinCut> {
  const { lab } = database;
  const leader = await lab.cluster.leader();
  const other = lab.hosts.find((host) => host !== leader) ?? '';
  const [host, survivor] = victim === 'leader' ? [leader, other] : [other, leader];
  await gather(database, { host, survivor });
  using connection = await connectionFrom(lab, survivor);
  const address = lab.cluster.address(survivor);
  const web = () => getsPage(address, WEB.nodePort);
  const insert = () => commits(address, DATABASE.nodePort, 'INSERT INTO orders DEFAULT VALUES');
  await waitUntil('answers before the cut', async () => (await web()) && insert());
  await connection.connectTo(host);
  if ((await lab.cluster.leader()) !== leader) throw new Error('the leader changed before the cut');

  const cutMs = performance.now();
  await lab.cutPower(host);
  const timeOf = async (what: string, probe: Probe) => (await firstSuccess(what, probe)) - cutMs;
  const [notReadyMs, webMs, databaseMs, connectionMs] = await Promise.all([
    timeOf('the verdict', async () => !(await lab.isReady(host))),
    timeOf('the web server', web),
    timeOf('the database', insert),
    timeOf('the open connection', async () => (await connection.ask()) === survivor),
  ]);
  await lab.mend();
  return { victim, notReadyMs, webMs, databaseMs, connectionMs };
}

/** Ends with one pod of each server, on `host`, with the volume in sync and all nodes schedulable. */
async function gather(database: Workload, { host, survivor }: Roles): Promise<void> {
  const { lab } = database;
  const solePod = (app: string) =>
    waitFor(`one ready pod of ${app}`, async () => {
      const [pod, ...more] = await podsOf(lab, app);
      const isSole = pod && more.length === 0 && isReady(pod) && !pod.metadata?.deletionTimestamp;
      return isSole && pod;
    });
  const servers = () => Promise.all([WEB.name, DATABASE.name].map(solePod));
  const untainted = () =>
    waitFor('nodes without taints', async () => {
      const { items } = await lab.read<{ items: Node[] }>('/api/v1/nodes');
      return items.every(({ spec }) => !spec?.taints?.length);
    });
  await Promise.all([database.healthy(), untainted()]);
  const strays = (await servers()).filter(({ spec }) => spec?.nodeName !== host);
  if (strays.length > 0) {
    await lab.kubectl('cordon', survivor);
    await lab.kubectl('delete', 'pod', ...strays.map(({ metadata }) => metadata?.name ?? ''));
    await servers();
    await lab.kubectl('uncordon', survivor);
  }
  await Promise.all([database.healthy(), untainted()]);
  if ((await servers()).some(({ spec }) => spec?.nodeName !== host)) {
    throw new Error(`a server has not moved to ${host}`);
  }
}

async function connectionFrom(lab: VolumeLab, host: string): Promise<PooledConnection> {
  const readyPod = async (app: string) =>
    (await podsOf(lab, app)).find((pod) => pod.spec?.nodeName === host && isReady(pod));
  await waitFor(`the pod of ${ECHO.name} on ${host}`, () => readyPod(ECHO.name));
  const { status } = await waitFor(`the client on ${host}`, () => readyPod(CLIENT.name));
  const id = status?.containerStatuses?.[0]?.containerID ?? '';
  const pid = await lab.cluster.runtimeOn(host).pid(id);
  // The container's pid is that of the host's namespace, which only the host's /proc has.
  const network = `/proc/${await lab.cluster.pid(host)}/root/proc/${pid}/ns/net`;
  return new PooledConnection(['nsenter', `--net=${network}`], ECHO.clusterIP, ECHO.port);
}

async function podsOf(lab: VolumeLab, app: string): Promise<V1Pod[]> {
  const path = `/api/v1/namespaces/default/pods?labelSelector=app%3D${app}`;
  return (await lab.read<{ items: V1Pod[] }>(path)).items;
}
