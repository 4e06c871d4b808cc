/** securityContext as runtime options, and the settings that a node cannot enforce. */

import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import type { AnyContainer } from '../../../../../agents/node/pods/common/pod-spec.ts';
import type { RuntimeSecurity } from '../../../../../agents/node/pods/ports.ts';
import { createBody } from '../../../../../agents/node/pods/runtime/docker/docker-request.ts';
import {
  appArmorOf,
  seccompOf,
  seccompOptions,
} from '../../../../../agents/node/pods/security/profiles.ts';
import {
  checkPodSupported,
  securityOf,
  verifyHostUsers,
  verifyRunAsNonRoot,
} from '../../../../../agents/node/pods/security/security-context.ts';
import { pod } from '../support/records.ts';
import { directory } from '../support/volumes.ts';

type Context = AnyContainer['securityContext'];

const main = (securityContext: Context = {}): AnyContainer => ({ name: 'main', securityContext });
const image = { imageUser: '' };

t.test('security: the container’s securityContext overrides the pod’s', async (t) => {
  const of = pod({ securityContext: { runAsUser: 1, runAsGroup: 2, supplementalGroups: [3] } });
  t.same(securityOf(of, main(), image), { user: '1:2', groups: ['3'] });
  t.same(securityOf(of, main({ runAsUser: 9 }), image), { user: '9:2', groups: ['3'] });
  t.same(securityOf(pod(), main({ runAsGroup: 5 }), { imageUser: 'www:www' }), { user: 'www:5' });
});

t.test('security: groups combine supplementalGroups, fsGroup and volume GIDs', async (t) => {
  const of = pod({ securityContext: { fsGroup: 7, supplementalGroups: [7, 8] } });
  const { groups } = securityOf(of, main(), { ...image, volumeGroups: [8, 9] });
  t.strictSame(groups, ['7', '8', '9']);
});

t.test('security: profile fields override the deprecated annotations', async (t) => {
  const localhostProfile = 'audit.json';
  const cases: [of: Pod, spec: AnyContainer, seccomp: unknown, appArmor: unknown][] = [
    [pod(), main(), undefined, undefined],
    [
      pod({ securityContext: { seccompProfile: { type: 'Unconfined' } } }),
      main({ appArmorProfile: { type: 'RuntimeDefault' } }),
      { kind: 'unconfined' },
      { kind: 'default' },
    ],
    [
      pod({ securityContext: { seccompProfile: { type: 'Unconfined' } } }),
      main({ seccompProfile: { type: 'Localhost', localhostProfile } }),
      { kind: 'localhost', name: localhostProfile },
      undefined,
    ],
    [
      pod(
        {},
        {
          annotations: {
            'seccomp.security.alpha.kubernetes.io/pod': 'docker/default',
            'container.apparmor.security.beta.kubernetes.io/main': 'localhost/mine',
          },
        },
      ),
      main(),
      { kind: 'default' },
      { kind: 'localhost', name: 'mine' },
    ],
  ];
  for (const [of, spec, seccomp, appArmor] of cases) {
    t.same(seccompOf(of, spec), seccomp);
    t.same(appArmorOf(of, spec), appArmor);
  }
});

t.test('security: an annotation cannot make a container unconfined', async (t) => {
  const annotations = {
    'seccomp.security.alpha.kubernetes.io/pod': 'unconfined',
    'container.apparmor.security.beta.kubernetes.io/main': 'unconfined',
  };
  t.equal(seccompOf(pod({}, { annotations }), main()), undefined);
  t.equal(appArmorOf(pod({}, { annotations }), main()), undefined);
  const of = pod();
  of.spec.containers = [
    main({ appArmorProfile: { type: 'Localhost', localhostProfile: 'unconfined' } }),
  ];
  t.match(checkPodSupported(of, { appArmor: true }), {
    reason: 'AppArmor',
    message: /names no profile/,
  });
});

t.test('security: a pod with hostUsers false gets no sandbox', async (t) => {
  t.match(verifyHostUsers(pod({ hostUsers: false })), /^spec\.hostUsers: false is not supported/);
  t.equal(verifyHostUsers(pod({ hostUsers: true })), undefined);
  t.equal(verifyHostUsers(pod()), undefined);
  const unmasked = securityOf(pod({ hostUsers: false }), main({ procMount: 'Unmasked' }), image);
  t.strictSame(unmasked, {}, 'one that has its sandbox from before sees no more of /proc');
});

t.test('security: seccomp profiles are read only from the seccomp root', async (t) => {
  const root = await directory();
  await mkdir(join(root, 'seccomp/more'), { recursive: true });
  const at = join(root, 'seccomp');
  await writeFile(join(at, 'more/a.json'), '{ "defaultAction": "SCMP_ACT_ALLOW" }');
  await writeFile(join(root, 'outside.json'), '{}');
  const text = (name: string) => seccompOptions({ kind: 'localhost', name }, at);
  t.strictSame(await text('more/a.json'), {
    seccomp: '{"defaultAction":"SCMP_ACT_ALLOW"}',
    seccompPath: join(at, 'more/a.json'),
  });
  await t.rejects(text('none.json'), {
    message: /^cannot load seccomp profile ".*none.json": ENOENT/,
  });
  await t.rejects(text('../outside.json'), { message: /outside the directory$/ });
  t.strictSame(await seccompOptions({ kind: 'default' }, at), {});
  t.strictSame(await seccompOptions({ kind: 'unconfined' }, at), { seccomp: 'unconfined' });
});

t.test('security: a new pod that needs AppArmor is rejected without it', async (t) => {
  const containers = [main({ appArmorProfile: { type: 'RuntimeDefault' } })] as never;
  const refusal = {
    reason: 'AppArmor',
    message: 'Cannot enforce AppArmor: AppArmor is not enabled on the host',
  };
  t.same(checkPodSupported(pod({ containers }), { appArmor: false }), refusal);
  t.equal(checkPodSupported(pod({ containers }), { appArmor: true }), undefined);
  const running = { ...pod({ containers }), status: { phase: 'Running' } };
  t.equal(checkPodSupported(running, { appArmor: false }), undefined);
});

t.test('security: every setting reaches the Docker request', async (t) => {
  const context = {
    allowPrivilegeEscalation: false,
    capabilities: { add: ['NET_ADMIN'], drop: ['ALL'] },
    readOnlyRootFilesystem: true,
    seLinuxOptions: { level: 's0:c1,c2' },
  };
  const security = securityOf(pod(), main(context), {
    ...image,
    seccomp: { seccomp: 'unconfined' },
  });
  const body = createBody(
    {
      name: 'n',
      image: 'i',
      labels: {},
      security,
      network: 'private',
      ipc: 'private',
      pid: 'private',
    },
    { logRotation: { fileMib: 10, files: 2 }, cgroupVersion: 2 },
  );
  t.match(body.HostConfig, {
    CapAdd: ['NET_ADMIN'],
    CapDrop: ['ALL'],
    ReadonlyRootfs: true,
    SecurityOpt: ['no-new-privileges', 'seccomp=unconfined', 'label=level:s0:c1,c2'],
  });
});

const HOST = { appArmor: false };

t.test('security: runAsNonRoot is checked against the spec and the image', async (t) => {
  const spec = { name: 'main', securityContext: { runAsNonRoot: true } };
  t.match(verifyRunAsNonRoot(pod(), spec, ''), 'image will run as root');
  t.match(verifyRunAsNonRoot(pod(), spec, 'www-data'), 'image has non-numeric user (www-data)');
  t.match(verifyRunAsNonRoot(pod(), spec, '00:1'), 'image will run as root');
  t.match(
    verifyRunAsNonRoot(pod(), spec, '4294967296'),
    'invalid user (4294967296)',
    '0 in 32 bits',
  );
  t.equal(verifyRunAsNonRoot(pod(), spec, '1000'), undefined);
  const zero = { name: 'main', securityContext: { runAsNonRoot: true, runAsUser: 0 } };
  t.match(verifyRunAsNonRoot(pod(), zero, '1000'), "container's runAsUser breaks non-root policy");
});

t.test('security: unsafe sysctls are rejected', async (t) => {
  const of = (name: string) => pod({ securityContext: { sysctls: [{ name, value: '1' }] } });
  t.equal(checkPodSupported(of('kernel.shm_rmid_forced'), HOST), undefined);
  t.same(checkPodSupported(of('kernel.msgmax'), HOST), {
    reason: 'SysctlForbidden',
    message: 'forbidden sysctl: "kernel.msgmax" not allowlisted',
  });
  const onHost = { ...of('net/ipv4/tcp_syncookies') };
  t.equal(checkPodSupported(onHost, HOST), undefined);
  onHost.spec = { ...onHost.spec, hostNetwork: true };
  t.match(checkPodSupported(onHost, HOST), { message: /not allowed with host Net enabled$/ });
});

t.test('security: a capability that is both added and dropped is dropped', async (t) => {
  const capabilities = { add: ['ALL', 'cap_kill', 'CHOWN'], drop: ['all', 'KILL'] };
  t.strictSame(securityOf(pod(), main({ capabilities }), image).capAdd, ['CHOWN']);
});

t.test('security: only a privileged container gets the parts of the privileged mode', async (t) => {
  const configOf = (security: RuntimeSecurity) =>
    createBody(
      { name: 'c', image: 'i', labels: {}, network: 'host', ipc: 'host', pid: 'host', security },
      { logRotation: { fileMib: 1, files: 1 }, cgroupVersion: 2 },
    ).HostConfig;
  const withheld = ['SYS_TIME'];
  const reduced = configOf({ privileged: true, withheld });
  t.has(reduced, { CapAdd: ['ALL'], CapDrop: withheld, DeviceCgroupRules: ['a *:* rwm'] });
  t.notOk(reduced.Privileged);
  const { CapDrop, DeviceCgroupRules, MaskedPaths, SecurityOpt } = configOf({
    capAdd: ['ALL'],
    withheld,
  });
  t.strictSame(CapDrop, withheld);
  t.strictSame([DeviceCgroupRules, MaskedPaths, SecurityOpt], [undefined, undefined, undefined]);
});
