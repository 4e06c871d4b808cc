/** Image volumes in real containers, on Docker's two stores and on containerd. */

import { mkdtemp, readdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { Readable } from 'node:stream';
import t, { type Test } from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { diskLevel, readThreshold } from '../../../../../agents/node/pods/eviction/thresholds.ts';
import { ImageVolumes } from '../../../../../agents/node/pods/images/image-volumes.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { buildImageArchive } from '../../../../../src/lab/image-archive.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { unmountAndRemoveTree } from '../../../../../src/lib/linux/remove-tree.ts';
import { until } from '../../../../support/dockerd.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { isReady, TestNode } from '../support/cluster.ts';
import { execIn, shell } from '../support/streams.ts';
import { containerId, isGone, remove, restarts } from '../support/world.ts';
import { type ImageDaemonName, startImageDaemon } from './image-daemons.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(240_000);
const { signal } = new AbortController();
const waitingOf = (pod: Pod | undefined) => pod?.status?.containerStatuses?.[0]?.state?.waiting;

for (const daemon of ['machine', 'testing', 'containerd-newest'] as const) {
  t.test(`image volumes, ${daemon}: read-only, shared, fixed for a pod, and removed`, (t) =>
    check(t, daemon),
  );
}

t.test('image volumes: an extraction leaves the reserved space free', async (t) => {
  const MIB = 2 ** 20;
  const root = await mkdtemp(`${tmpdir()}/skein-image-volumes-`);
  t.teardown(() => unmountAndRemoveTree(root));
  await runCommand('mount', ['-t', 'tmpfs', '-o', 'size=40m', 'small', root]);
  t.teardown(() => runCommand('umount', [root]));
  const files = [{ path: 'large', content: Buffer.alloc(30 * MIB) }];
  const tar = await buildImageArchive([{ reference: 'large:1', files }]);
  let exports = 0;
  async function* chunks() {
    exports++;
    for (let at = 0; at < tar.length; at += MIB) yield tar.subarray(at, at + MIB);
  }
  const volumes = new ImageVolumes(
    {
      store: {
        exportFiles: async () => ({ archive: chunks(), excluded: [] }),
        endExport: async () => {},
      },
      nodeName: 'n1',
      reservedBytes: (capacityBytes) =>
        diskLevel([{ ...readThreshold('nodefs.available<50%'), graceMs: 0 }], capacityBytes),
    },
    root,
  );
  const setUp = (sizeBytes: number) =>
    volumes.setUp({ podUid: 'a', volume: 'v' }, { id: 'large', sizeBytes }, signal);
  await t.rejects(setUp(30 * MIB), /40 MiB are free .* 20 MiB must stay free/);
  t.equal(exports, 0);
  await t.rejects(setUp(MIB), /not enough disk space/, 'an image may be larger than it says');
  t.same(await readdir(`${root}/images`), []);
});

async function check(t: Test, daemon: ImageDaemonName): Promise<void> {
  const host = await startImageDaemon(daemon);
  t.teardown(() => host.stop());
  await host.importBusybox('busybox:1');
  const { runtime, store: imageStore } = host;
  const node = await TestNode.start({ runtime, mounter: systemMounter, deps: { imageStore } });
  t.teardown(() => node.stop());
  const reference = '127.0.0.1:1/model:1';
  const load = async (content: string) => {
    const image = { reference, directories: ['data'], files: [{ path: 'data/dev', content }] };
    await imageStore.load(Readable.from(await buildImageArchive([image])), signal);
    node.agent.imagesArrived([reference]);
  };
  const run = (name: string, subPath: string) => {
    const volumeMounts = [
      { name: 'model', mountPath: '/model' },
      { name: 'model', mountPath: '/part', subPath },
    ];
    return node.run(name, {
      terminationGracePeriodSeconds: 0,
      securityContext: { runAsUser: 1000 },
      containers: [{ ...shell('sleep 1000'), volumeMounts }],
      volumes: [{ name: 'model', image: { reference } }],
    });
  };
  const read = async () =>
    (await execIn(node, 'first', ['sh', '-c', 'ls -A /model; cat /model/data/dev /part/dev']))
      .stdout;
  const extracted = async () => (await readdir(`${node.root}/image-volumes/images`)).length;

  t.equal((await run('first', 'data')).spec.volumes?.[0]?.image?.pullPolicy, 'IfNotPresent');
  const waiting = await node.podUntil(
    'first',
    'backs off',
    (pod) => waitingOf(pod)?.reason === 'ImagePullBackOff',
  );
  t.match(waitingOf(waiting)?.message, `Back-off pulling image "${reference}"`);
  await load('1');
  const first = await node.podUntil('first', 'is ready', isReady);
  t.match((await execIn(node, 'first', ['touch', '/model/x'])).stderr, /Read-only/);
  await run('second', 'absent');
  await node.podUntil('second', 'is refused', (pod) =>
    /subPath/.test(waitingOf(pod)?.message ?? ''),
  );
  t.equal(await read(), 'data\n11');
  t.equal(await extracted(), 1);

  await load('2');
  await node.restartAgent();
  await remove(node, 'second');
  await until(
    'its link is gone',
    30_000,
    async () => (await readdir(`${node.root}/image-volumes/pods`)).length === 1,
  );
  await runtime.kill(containerId(first), signal);
  await node.podUntil('first', 'has restarted', (pod) => restarts(pod) === 1 && isReady(pod));
  t.equal(await read(), 'data\n11');
  await remove(node, 'first');
  await node.podUntil('first', 'is gone', isGone);
  await until(
    'no file and no container is left',
    30_000,
    // containerd has pinned the image of its sandboxes.
    async () =>
      (await extracted()) === 0 &&
      (await imageStore.inUse(signal)).size === (runtime.name === 'docker' ? 0 : 1),
  );
}
