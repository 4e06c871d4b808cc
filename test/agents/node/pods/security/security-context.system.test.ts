/** securityContext in real containers, as the kernel reports it. */

import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import t from 'tap';
import { pack } from 'tar-stream';
import type { Container, Pod } from '../../../../../agents/common/kinds.ts';
import { busyboxTar } from '../../../../../agents/node/pods/runtime/sandbox-image.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { TEST_APPLETS } from '../../../../support/dockerd.ts';
import { layeredImage } from '../../../../support/layered-image.ts';
import { startRuntime } from '../../../../support/runtime.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { isReady, NODE, TestNode } from '../support/cluster.ts';
import { logsOf, shell } from '../support/streams.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(180_000);

const daemon = await startRuntime();
const { runtime } = daemon;
t.teardown(() => daemon.stop());
await daemon.importBusybox('busybox:1');
await addImageWithAccounts();
const node = await TestNode.start({
  runtime,
  mounter: systemMounter,
});
t.teardown(() => node.stop());
await mkdir(join(node.root, 'seccomp'));
/** A seccomp profile that denies only mkdir. */
const NO_MKDIR = {
  defaultAction: 'SCMP_ACT_ALLOW',
  syscalls: [{ names: ['mkdir', 'mkdirat'], action: 'SCMP_ACT_ERRNO' }],
};
await writeFile(join(node.root, 'seccomp/no-mkdir.json'), JSON.stringify(NO_MKDIR));

/** `accounts:1`: user 1000 has the primary group 1000, and is in 50000. /etc/group is a symlink. */
async function addImageWithAccounts(): Promise<void> {
  const files = pack();
  files.entry({ name: 'etc/passwd' }, 'root:x:0:0::/:/bin/sh\napp:x:1000:1000::/:/bin/sh\n');
  files.entry({ name: 'groups' }, 'app:x:1000:\nmore:x:50000:other,app\nless:x:7:apple\n');
  files.entry({ name: 'etc/group', type: 'symlink', linkname: '../groups' });
  files.finalize();
  const { archive } = await layeredImage('accounts:1', [
    await busyboxTar(TEST_APPLETS),
    await buffer(files),
  ]);
  await daemon.load(archive);
}

const spec = (
  script: string,
  securityContext: Container['securityContext'],
  pod: Partial<Pod['spec']> = {},
) => ({
  restartPolicy: 'Never',
  terminationGracePeriodSeconds: 1,
  containers: [{ ...shell(script), securityContext }],
  ...pod,
});

/** Field of /proc/self/status in a container: `Seccomp`, `CapEff`, `NoNewPrivs`. */
const status = (field: string) => `while read -r key value; do
test "$key" = ${field}: && echo $value; done < /proc/self/status; true`;
const profile = (type: string, localhostProfile?: string) => ({
  seccompProfile: { type, ...(localhostProfile ? { localhostProfile } : {}) },
});

/** The first 36 of the capabilities that Docker has. The later ones depend on its version. */
const BOUNDING = /^CapBnd:\s*\w{7}(\w+)/m.exec(await readFile('/proc/self/status', 'utf8'))?.[1];
const EFFECTIVE = `(${status('CapEff')}) | cut -c 8-`;
const PRIVILEGED = [
  EFFECTIVE,
  `(${status('Seccomp')})`,
  'echo 7 > /proc/sys/net/ipv4/ip_default_ttl',
  'mount -t tmpfs none /dev/shm',
  'true < /dev/kmsg',
  'echo done',
].join(' && ');

const CASES: [name: string, spec: ReturnType<typeof spec>, prints: string][] = [
  ['seccomp-default', spec(status('Seccomp'), {}), '2\n'],
  ['seccomp-runtime', spec(status('Seccomp'), profile('RuntimeDefault')), '2\n'],
  ['seccomp-unconfined', spec(status('Seccomp'), profile('Unconfined')), '0\n'],
  [
    'seccomp-localhost',
    spec('mkdir /tmp/x 2>/dev/null || echo refused', profile('Localhost', 'no-mkdir.json')),
    'refused\n',
  ],
  ['no-escalation', spec(status('NoNewPrivs'), { allowPrivilegeEscalation: false }), '1\n'],
  ['dropped', spec(status('CapEff'), { capabilities: { drop: ['ALL'] } }), '0000000000000000\n'],
  [
    'added',
    spec(status('CapEff'), { capabilities: { drop: ['ALL'], add: ['SYS_TIME'] } }),
    '0000000002000000\n',
  ],
  [
    'added-and-dropped',
    spec(status('CapEff'), { capabilities: { drop: ['ALL', 'KILL'], add: ['ALL', 'KILL'] } }),
    '0000000000000000\n',
  ],
  ['all-added', spec(EFFECTIVE, { capabilities: { add: ['ALL'] } }), `${BOUNDING}\n`],
  ['privileged', spec(PRIVILEGED, { privileged: true }), `${BOUNDING}\n0\ndone\n`],
  ['labelled', spec('echo ran', { seLinuxOptions: { level: 's0:c1,c2' } }), 'ran\n'],
  [
    'groups',
    spec(
      'id -G',
      {},
      { securityContext: { runAsUser: 1000, supplementalGroups: [5], fsGroup: 6 } },
    ),
    '0 5 6\n',
  ],
];

t.test('security', async (t) => {
  t.jobs = 5;
  for (const [name, of, prints] of CASES) {
    t.test(`security: ${name}`, async (t) => {
      await node.run(name, of);
      await node.podUntil(name, 'has ended', (pod) => pod?.status?.phase === 'Succeeded');
      t.equal(await logsOf(node, name), prints);
    });
  }

  const POLICIES: [name: string, context: object, gid: number, groups: number[]][] = [
    ['merge', {}, 1000, [1000, 50000, 60000]],
    ['merge-group', { runAsGroup: 9 }, 9, [9, 50000, 60000]],
    ['strict', { supplementalGroupsPolicy: 'Strict' }, 1000, [1000, 60000]],
    ['strict-group', { supplementalGroupsPolicy: 'Strict', runAsGroup: 9 }, 9, [9, 60000]],
  ];
  for (const [name, context, gid, supplementalGroups] of POLICIES) {
    t.test(`security: the groups of ${name} are applied and reported`, async (t) => {
      const securityContext = { runAsUser: 1000, supplementalGroups: [60000], ...context };
      const containers = [{ ...shell('sleep 600'), image: 'accounts:1' }];
      await node.run(name, spec('', {}, { securityContext, containers }));
      const { user } =
        (await node.podUntil(name, 'is ready', isReady))?.status?.containerStatuses?.[0] ?? {};
      t.same(user, { linux: { uid: 1000, gid, supplementalGroups } });
    });
  }

  t.test('security: the API keeps the zero values of root and the default handler', async (t) => {
    await node.run('as-root', spec('sleep 600', {}));
    const { status } = (await node.podUntil('as-root', 'is ready', isReady)) ?? {};
    t.has(status?.containerStatuses?.[0]?.user, { linux: { uid: 0, gid: 0 } });
    t.ok(status?.conditions?.every(({ observedGeneration }) => observedGeneration === 1));
    const { runtimeHandlers } = (await node.client.get('Node', { name: NODE }))?.status ?? {};
    t.has(runtimeHandlers?.[0], {
      name: '',
      features: { userNamespaces: runtime.name !== 'docker' },
    });
  });

  t.test('security: added capabilities that Docker drops are named in an event', async (t) => {
    const capabilities = { add: ['NET_ADMIN'] };
    const context = { runAsUser: 65534, allowPrivilegeEscalation: false, capabilities };
    await node.run('hardened', spec('true', context));
    await node.eventUntil('hardened', 'Started', 60_000);
    const reasons = (await node.events('hardened')).map(({ reason }) => reason);
    const { version } = await runtime.info(new AbortController().signal);
    t.equal(reasons.includes('CapabilitiesDropped'), version.startsWith('docker://20.'));
  });

  t.test('security: a missing Localhost profile is reported', async (t) => {
    await node.run('no-profile', spec('true', profile('Localhost', 'none.json')));
    const waits = (pod: Pod | undefined) =>
      pod?.status?.containerStatuses?.[0]?.state?.waiting?.reason === 'CreateContainerError';
    const pod = await node.podUntil('no-profile', 'waits', waits);
    const { message } = pod?.status?.containerStatuses?.[0]?.state?.waiting ?? {};
    t.match(message, /^cannot load seccomp profile ".*\/seccomp\/none.json": ENOENT/);
    await node.client.delete('Pod', { namespace: 'default', name: 'no-profile' });
  });
});
