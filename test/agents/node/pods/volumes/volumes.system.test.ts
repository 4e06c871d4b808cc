/** Volumes in real containers, with real mounts. */

import { mkdir, readdir, readFile, statfs, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { DetailsCollector } from '../../../../../agents/node/pods/usage/details.ts';
import { UserFiles } from '../../../../../agents/node/pods/volumes/file-work.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { SubPaths } from '../../../../../agents/node/pods/volumes/sub-paths.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { createLogger } from '../../../../../src/lib/logger.ts';
import { until } from '../../../../support/dockerd.ts';
import { startRuntime } from '../../../../support/runtime.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { isReady, NODE, TestNode } from '../support/cluster.ts';
import { execIn, logsOf, shell } from '../support/streams.ts';
import { startSwapper } from '../support/swapper.ts';
import { directory, signal } from '../support/volumes.ts';
import { sleeper } from '../support/world.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(180_000);

/** Reserved for the test of huge pages: a node without any refuses pods that ask for them. */
const HUGE_PAGES = '/proc/sys/vm/nr_hugepages';
const reserved = await readFile(HUGE_PAGES, 'utf8');
await writeFile(HUGE_PAGES, String(Number(reserved) + 2));
t.teardown(() => writeFile(HUGE_PAGES, reserved));

const daemon = await startRuntime();
const { runtime } = daemon;
t.teardown(() => daemon.stop());
await daemon.importBusybox('busybox:1');
const node = await TestNode.start({
  runtime,
  mounter: systemMounter,
  ...(process.env['DEBUG_LOG'] ? { logger: createLogger('debug') } : {}),
  agent: { restartBackoff: { initialMs: 300, maxMs: 1_000 } },
});
t.teardown(() => node.stop());

/** As statfs(2) names the file system. */
const TMPFS = 0x01021994;
const HUGETLBFS = '958458f6';
const key = (name: string) => ({ namespace: 'default', name });
const once = { restartPolicy: 'Never', terminationGracePeriodSeconds: 1 };

/** Runs a script in a pod with these volumes and mounts, and returns its output. */
async function printed(
  name: string,
  script: string,
  volumes: Pod['spec']['volumes'],
  mount: object = {},
  spec: Partial<Pod['spec']> = {},
): Promise<string> {
  const volumeMounts = (volumes ?? []).map((volume) => ({
    name: volume.name,
    mountPath: `/${volume.name}`,
    ...mount,
  }));
  await node.run(name, {
    ...once,
    volumes,
    containers: [{ ...shell(script), volumeMounts }],
    ...spec,
  });
  await node.podUntil(name, 'has ended', (pod) => pod?.status?.phase === 'Succeeded');
  return logsOf(node, name);
}

const mountsOfPods = async () => {
  const table = await readFile('/proc/self/mountinfo', 'utf8');
  return table.split('\n').filter((line) => line.includes(`${node.root}/mounts/`));
};

t.test('subPath: a symlink swap cannot escape the volume', async (t) => {
  const [root, outside] = [await directory(), await directory()];
  await mkdir(join(root, 'x/deep'), { recursive: true });
  await writeFile(join(root, 'x/deep/inside'), '');
  await mkdir(join(outside, 'deep'));
  await writeFile(join(outside, 'deep/outside'), '');
  await symlink(outside, join(root, '.link'));
  await startSwapper(t, root, 'x');
  const home = await directory();
  const files = new UserFiles(systemMounter, home);
  const subPaths = new SubPaths({ mounter: systemMounter, files }, home);
  const use = { podUid: 'u', container: 'c', index: 0 };
  t.teardown(() => subPaths.release('u'));
  const seen = new Set<string>();
  let bound = 0;
  for (let attempt = 0; attempt < 300; attempt++) {
    const place = await subPaths
      .bind(use, { volume: root, path: 'x/deep' }, signal)
      .catch(() => undefined);
    if (place === undefined) continue;
    bound++;
    for (const name of await readdir(place)) seen.add(name);
  }
  t.comment(`${bound} of 300 attempts were mounted`);
  t.ok(bound > 0);
  t.strictSame([...seen], ['inside']);
});

t.test('in containers', async (t) => {
  t.jobs = 6;

  t.test('emptyDir: medium HugePages uses the requested page size', async (t) => {
    const volumeMounts = [{ name: 'pages', mountPath: '/pages' }];
    const resources = { limits: { 'hugepages-2Mi': '4Mi', memory: '64Mi' } };
    const look = shell('stat -f -c "%t %s %b" /pages; stat -c %a /pages');
    await node.run('huge', {
      ...once,
      containers: [{ ...look, volumeMounts, resources }],
      volumes: [{ name: 'pages', emptyDir: { medium: 'HugePages', sizeLimit: '4Mi' } }],
    });
    await node.podUntil('huge', 'ends', (pod) => pod?.status?.phase === 'Succeeded');
    t.equal(await logsOf(node, 'huge'), `${HUGETLBFS} ${2 ** 21} 2\n777\n`);
  });

  t.test('emptyDir: medium Memory does not count as disk usage', async (t) => {
    const volumes = [
      { name: 'disk', emptyDir: {} },
      { name: 'memory', emptyDir: { medium: 'Memory' } },
    ];
    const volumeMounts = volumes.map(({ name }) => ({ name, mountPath: `/${name}` }));
    await node.run('media', { ...once, containers: [{ ...sleeper, volumeMounts }], volumes });
    const pod = await node.podUntil('media', 'is ready', isReady);
    const options = { nodeName: NODE, root: node.root };
    const { pods } = await new DetailsCollector({ runtime, clock: systemClock }, options).details();
    const found = pods.find(({ uid }) => uid === pod?.metadata.uid)?.volumes ?? [];
    const onDisk = Object.fromEntries(found.map((one) => [one.name, one.onDisk]));
    t.match(onDisk, { disk: true, memory: false });
  });

  t.test('subPath: directories and files are remounted at each start', async () => {
    await node.client.create('ConfigMap', { metadata: key('page'), data: { text: 'one' } });
    const volumeMounts = [
      { name: 'page', mountPath: '/etc/hostname', subPath: 'text' },
      { name: 'data', mountPath: '/data', subPathExpr: '$(ME)/logs' },
      { name: 'data', mountPath: '/all' },
    ];
    const env = [{ name: 'ME', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } }];
    const script = `cat /etc/hostname; touch /data/a; ls /all/parts/logs
until test -e /data/end; do sleep 0.1; done; rm /data/end`;
    await node.run('parts', {
      terminationGracePeriodSeconds: 1,
      volumes: [
        { name: 'page', configMap: { name: 'page' } },
        { name: 'data', emptyDir: {} },
      ],
      containers: [{ ...shell(script), env, volumeMounts }],
    });
    await node.podUntil('parts', 'is ready', isReady);
    await until('it has printed', 30_000, async () => (await logsOf(node, 'parts')) === 'onea\n');
    await node.client.update('ConfigMap', { metadata: key('page'), data: { text: 'two' } });
    await execIn(node, 'parts', ['touch', '/data/end']);
    const restarted = (pod: Pod | undefined) =>
      isReady(pod) && pod?.status?.containerStatuses?.[0]?.restartCount === 1;
    await node.podUntil('parts', 'is back', restarted);
    await until(
      'it has printed again',
      5_000,
      async () => (await logsOf(node, 'parts')) === 'twoa\n',
    );
    await node.client.delete('Pod', key('parts'));
    await node.podUntil('parts', 'is gone', (pod) => pod === undefined);
    await until('its mounts are gone', 30_000, async () => {
      return !(await mountsOfPods()).some((line) => line.includes('/main/'));
    });
  });

  t.test('secrets: are on tmpfs and never on disk', async (t) => {
    const word = 'correct-horse-battery-staple';
    const stringData = { word };
    await node.client.create('Secret', { metadata: key('words'), stringData });
    const secret = { secretName: 'words' };
    const text = await printed('secretive', 'cat /plain/word /mixed/word', [
      { name: 'plain', secret },
      { name: 'mixed', projected: { sources: [{ secret: { name: 'words' } }] } },
    ]);
    t.equal(text, word + word);
    t.equal((await statfs(join(node.root, 'memory'))).type, TMPFS);
    const files = ['-rlF', '--exclude-dir=memory', word, node.root];
    // grep fails when it finds nothing.
    t.equal(await runCommand('grep', files).catch(() => ''), '');
  });

  t.test('claims: data outlives the pod, and a read-only mount denies writes', async (t) => {
    const path = await directory();
    await node.bindClaim('kept', {
      local: { path },
      nodeAffinity: {
        required: {
          nodeSelectorTerms: [
            { matchFields: [{ key: 'metadata.name', operator: 'In', values: ['node-a'] }] },
          ],
        },
      },
    });
    const claim = (readOnly: boolean) => [
      { name: 'data', persistentVolumeClaim: { claimName: 'kept', readOnly } },
    ];
    await printed('writer', 'echo here > /data/file', claim(false));
    const script = 'cat /data/file; touch /data/x 2>/dev/null || echo read-only';
    t.equal(await printed('reader', script, claim(true)), 'here\nread-only\n');
    t.equal(await readFile(join(path, 'file'), 'utf8'), 'here\n');
  });

  t.test('claims: a pod waits for its claim, and starts as soon as it is bound', async (t) => {
    const path = await directory();
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: 'late' } }];
    const ended = printed('patient', 'echo started', volumes);
    t.match(
      await node.eventUntil('patient', 'FailedMount'),
      /persistentvolumeclaims "late" not found$/,
    );
    await node.bindClaim('late', { hostPath: { path, type: 'Directory' } });
    t.equal(await ended, 'started\n');
  });
});

t.test('volumes: owners and modes of projected files follow runAsUser and fsGroup', async (t) => {
  const items = [{ path: 'sub/name', mode: 0o400, fieldRef: { fieldPath: 'metadata.name' } }];
  const sources = [
    { serviceAccountToken: { path: 'token' } },
    { clusterTrustBundle: { name: 'absent', optional: true, path: 'trust' } },
    { downwardAPI: { items } },
  ];
  const listed = async (name: string, securityContext: object) => {
    const script = 'cd /v; stat -Lc "%n %u:%g %a" . ..data sub sub/name token trust';
    const volumes = [{ name: 'v', projected: { sources } }];
    return (await printed(name, script, volumes, {}, { securityContext })).trim().split('\n');
  };
  t.strictSame(await listed('owner-both', { runAsUser: 1500, fsGroup: 2500 }), [
    '. 0:2500 3777',
    '..data 0:2500 2755',
    'sub 0:2500 2755',
    'sub/name 0:2500 440',
    'token 1500:2500 640',
    'trust 1500:2500 640',
  ]);
  t.strictSame(await listed('owner-user', { runAsUser: 1500 }), [
    '. 0:0 1777',
    '..data 0:0 755',
    'sub 0:0 755',
    'sub/name 0:0 400',
    'token 1500:0 600',
    'trust 1500:0 600',
  ]);
});

t.test('volumes: a volume can be mounted inside a read-only projected one', async (t) => {
  const items = [{ path: 'name', fieldRef: { fieldPath: 'metadata.name' } }];
  const volumeMounts = [
    { name: 'outer', mountPath: '/outer/' },
    { name: 'inner', mountPath: '/outer/a/b' },
  ];
  const volumes = [
    { name: 'outer', downwardAPI: { items } },
    { name: 'inner', emptyDir: {} },
  ];
  const containers = [{ ...shell('touch /outer/a/b/c && cat /outer/name'), volumeMounts }];
  await node.run('nested', { ...once, volumes, containers });
  const hasEnded = (pod?: Pod) => ['Succeeded', 'Failed'].includes(pod?.status?.phase ?? '');
  t.equal((await node.podUntil('nested', 'has ended', hasEnded))?.status?.phase, 'Succeeded');
});
