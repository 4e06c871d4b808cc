/**
 * What nodes do by themselves: the image folder, reboots in turn and local snapshots, on two
 * replicas and a worker. A reboot goes through the lab's power switch, and restarts only that host.
 */

import { execFileSync } from 'node:child_process';
import { appendFile, mkdir, readFile, writeFile } from 'node:fs/promises';
import { gzipSync, zstdCompressSync } from 'node:zlib';
import t from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { rebootResultOf } from '../../src/features/maintenance/cluster/reboots/reboot-result.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import type { Node } from '../../src/resources/generated/kinds.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const WORKER = 'node3';
const REBOOTS_DEADLINE_MS = 300_000;

const cluster = await TestCluster.start(t, {
  name: 'e2e-house',
  nodes: 2,
  workers: 1,
  images: false,
  flags: ['--snapshot-interval=20s', '--snapshot-retention=20'],
});

const skein = (host: string, ...args: string[]) => cluster.onHost(host, [SKEIN, ...args]);
const why = async (...subject: string[]) =>
  (await cluster.tryOnHost('node1', [SKEIN, 'why', ...subject])).stdout;
const folderOf = (host: string) => `${cluster.directory(host)}/root/etc/skein/images`;
const archiveOf = (reference: string) =>
  buildImageArchive([{ reference, files: [{ path: 'name', content: reference }] }]);
const webRuns = () =>
  cluster.kubectl(['rollout', 'status', 'deployment/web', '--timeout=90s'], {
    deadlineMs: 100_000,
  });

async function put(host: string, file: string, content: Buffer): Promise<void> {
  await mkdir(folderOf(host), { recursive: true });
  await writeFile(`${folderOf(host)}/${file}`, content);
}

async function untilPinned(...names: string[]): Promise<void> {
  await waitFor(`the pins of ${names}`, async () => {
    const pinned = await skein('node1', 'images', '--pinned');
    return names.every((name) => pinned.includes(name));
  });
}

async function logOf(host: string, text: string): Promise<string[]> {
  const log = await readFile(`${cluster.directory(host)}/skein.log`, 'utf8');
  return log.split('\n').filter((line) => line.includes(text));
}

/** Asks for a reboot of these hosts, and returns their Nodes once each has had one. */
async function reboot(hosts: readonly string[]): Promise<Node[]> {
  const asks = async (host: string) =>
    (await cluster.onHost(host, ['ls', '/run'])).includes('reboot-required');
  for (const host of hosts) await cluster.onHost(host, ['touch', '/run/reboot-required']);
  await cluster.apply(`
apiVersion: skein.io/v1
kind: RebootPolicy
metadata: {name: all}
spec: {periodSeconds: 2, pauseSeconds: 2}`);
  const rebooted = async () => {
    const { items } = JSON.parse(await cluster.kubectl(['get', 'nodes', '-o=json'])) as {
      items: Node[];
    };
    for (const node of items) {
      if (rebootResultOf(node)?.reason === 'Rebooted' && !(await asks(node.metadata.name)))
        continue;
      throw new Error(await cluster.kubectl(['get', 'rebootpolicy', '-o=wide']));
    }
    return items;
  };
  return waitFor('the reboots', rebooted, REBOOTS_DEADLINE_MS);
}

t.test('image folder: pods that wait for an image start when its archive appears', async (t) => {
  await cluster.apply(`
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: web, image: 'localhost:1/web:1', command: [sleep, '86400']}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {minAvailable: 2, selector: {matchLabels: {app: web}}}`);
  await waitFor('a failed pull', async () =>
    /ImagePull/.test(await cluster.kubectl(['get', 'pods'])),
  );
  const web = await buildImageArchive([busyboxImage('localhost:1/web:1', await readBusybox())]);
  await put('node1', 'web.tar.zst', zstdCompressSync(web));
  await t.resolves(webRuns());
});

t.test(
  "image folder: a worker's half-copied archive is a problem, and holds up none",
  async (t) => {
    const half = zstdCompressSync(await archiveOf('half:1'));
    await put(WORKER, 'a-half.tzst', half.subarray(0, 200));
    await put(WORKER, 'b.tar', await archiveOf('plain:1'));
    await put(WORKER, 'c.tgz', gzipSync(await archiveOf('gzip:1')));
    await put(WORKER, 'd.tar.xz', execFileSync('xz', { input: await archiveOf('xz:1') }));
    await put(
      WORKER,
      'e.tbz',
      execFileSync('busybox', ['bzip2'], { input: await archiveOf('bzip2:1') }),
    );
    await untilPinned('plain:1', 'gzip:1', 'xz:1', 'bzip2:1');
    await waitFor('the problem', async () => (await why()).includes('a-half.tzst'));
    await waitFor('the event', async () =>
      (await cluster.kubectl(['get', 'events'])).includes('ImageArchiveFailed'),
    );
    await appendFile(`${folderOf(WORKER)}/a-half.tzst`, half.subarray(200));
    await untilPinned('half:1');
    await t.resolves(
      waitFor("the problem's end", async () =>
        /is ready and takes pods/.test(await why(`node/${WORKER}`)),
      ),
    );
    await cluster.runtimeOn(WORKER).removeImage('bzip2:1');
  },
);

t.test('reboots: replicas and the worker reboot once each', async (t) => {
  // As a former replica has it after a reset with --keep-pods.
  await cluster.onHost(WORKER, ['touch', '/var/lib/skein/snapshot-passphrase']);
  const nodes = await reboot(cluster.hosts);
  t.notMatch(await cluster.onHost(WORKER, ['ls', '/var/lib/skein']), 'snapshot-passphrase');
  t.same(
    nodes.filter(({ spec }) => spec.unschedulable),
    [],
  );
  for (const host of cluster.hosts) t.equal((await logOf(host, 'rebooting the machine')).length, 1);
  await webRuns();
  await waitFor('an idle policy', async () => /No node asks/.test(await why('rebootpolicy/all')));
  t.match(await cluster.kubectl(['get', 'rebootpolicies']), /all +True +Idle +3 +0/);
  await cluster.kubectl(['delete', 'rebootpolicy', 'all']);
});

t.test('image folder: a start has read only the archive whose image was missing', async (t) => {
  await untilPinned('bzip2:1');
  const loads = await logOf(WORKER, 'loaded an image archive');
  t.equal(loads.length, 6);
  t.match(loads.at(-1), 'e.tbz');
});

t.test(
  'snapshots: a copy from before a rotation of all keys brings back what was deleted',
  async (t) => {
    for (const host of ['node1', 'node2']) {
      await waitFor(`a snapshot by the timer of ${host}`, async () =>
        /backup .* encrypted/.test(await skein(host, 'snapshots')),
      );
    }
    t.match(await cluster.tryOnHost(WORKER, [SKEIN, 'snapshot', 'save']), {
      code: 1,
      stderr: /is a worker/,
    });
    await cluster.kubectl(['create', 'secret', 'generic', 'kept', '--from-literal=word=hush']);
    const saved = (await skein('node1', 'snapshot', 'save')).trim();
    const path = '/var/lib/skein/snapshots/kept.backup';
    await cluster.onHost('node1', ['cp', saved, path]);
    await cluster.kubectl(['delete', 'secret/kept', 'deployment/web']);
    await skein('node1', 'rotate', '--revoke');
    await waitFor(
      'the end of the original',
      async () => !(await skein('node1', 'snapshots')).includes(saved),
    );
    for (const host of cluster.hosts.toReversed()) await cluster.stopHost(host);
    await skein('node1', 'reset', '--yes', '--keep-pods');
    t.match(await skein('node1', 'snapshots'), /backup .* encrypted/);
    const passphrase = '--passphrase-file=/var/lib/skein/snapshot-passphrase';
    await skein(
      'node1',
      'restore',
      path,
      passphrase,
      `--advertise-address=${cluster.address('node1')}`,
    );
    await cluster.startHost('node1');
    t.has(await cluster.get('secret', 'kept'), { data: { word: btoa('hush') } });
    await webRuns();
  },
);

t.test('reboots: the only node reboots itself, and comes back without a cordon', async (t) => {
  await cluster.kubectl(['annotate', 'node', 'node1', 'skein.io/reboot-result-']);
  const [node] = await reboot(['node1']);
  t.notOk(node?.spec.unschedulable);
  await webRuns();
});
