/** securityContext in real containers, as the kernel reports it. */

import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import type { Container, Pod } from '../../../../../agents/common/kinds.ts';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker-runtime.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { startDockerd } from '../../../../support/dockerd.ts';
import { TestNode } from '../support/cluster.ts';
import { logsOf, shell } from '../support/streams.ts';

t.setTimeout(180_000);

const dockerd = await startDockerd();
t.teardown(() => dockerd.stop());
await dockerd.importBusybox('busybox:1');
const node = await TestNode.start({
  runtime: createDockerRuntime({ socketPath: dockerd.socketPath }),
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
