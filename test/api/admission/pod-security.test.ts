import t from 'tap';
import type { PodLike } from '../../../src/api/admission/pod-security/check.ts';
import {
  evaluatePod,
  findingsText,
  policyOf,
  type Standard,
} from '../../../src/api/admission/pod-security/policy.ts';

type Case = { readonly spec?: object; readonly security?: object; readonly container?: object };

/** A pod with one container `a`; `security` is that container's security context. */
function podLike({ spec, security, container }: Case, annotations = {}): PodLike {
  const main = { name: 'a', image: 'x', securityContext: security, ...container };
  return { metadata: { annotations }, spec: { containers: [main], ...spec } } as PodLike;
}

/** All settings that the restricted level requires. */
const GOOD = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ['ALL'] },
  runAsNonRoot: true,
  seccompProfile: { type: 'RuntimeDefault' },
};

const evaluate = (
  level: Standard['level'],
  pod: PodLike,
  version: Standard['version'] = 'latest',
) => findingsText(evaluatePod({ level, version }, pod));

t.test('pod security: since 1.35 a pod with a user namespace may run as root', async (t) => {
  const spec = { hostUsers: false };
  const root = podLike({ spec, security: { ...GOOD, runAsNonRoot: false, runAsUser: 0 } });
  t.equal(evaluate('restricted', root), '');
  t.match(evaluate('restricted', root, 34), /^runAsNonRoot != true .*, runAsUser=0 /);
  const unmasked = podLike({ spec, security: { ...GOOD, procMount: 'Unmasked' } });
  t.equal(evaluate('baseline', unmasked), '');
  t.match(evaluate('baseline', unmasked, 34), /^procMount /);
  t.match(evaluate('restricted', unmasked), /^procMount [^(]*\([^(]*$/);
});

t.test('pod security: baseline refuses known privilege escalations', (t) => {
  const cases: readonly [Case, string][] = [
    [{}, ''],
    [
      { security: { privileged: true } },
      'privileged (container "a" must not set securityContext.privileged=true)',
    ],
    [
      { spec: { hostNetwork: true, hostPID: true } },
      'host namespaces (hostNetwork=true, hostPID=true)',
    ],
    [
      { spec: { volumes: [{ name: 'v', hostPath: { path: '/' } }] } },
      'hostPath volumes (volume "v")',
    ],
    [
      { container: { ports: [{ containerPort: 1, hostPort: 80 }] } },
      'hostPort (container "a" uses hostPort 80)',
    ],
    [
      { security: { capabilities: { add: ['NET_ADMIN', 'CHOWN', 'BPF'] } } },
      'non-default capabilities (container "a" must not include "BPF", "NET_ADMIN" in securityContext.capabilities.add)',
    ],
    [
      { security: { procMount: 'Unmasked' } },
      'procMount (container "a" must not set securityContext.procMount to "Unmasked")',
    ],
    [
      {
        spec: { securityContext: { seLinuxOptions: { type: 'spc_t' } } },
        security: { seLinuxOptions: { user: 'u' } },
      },
      'seLinuxOptions (pod and container "a" set forbidden securityContext.seLinuxOptions: type "spc_t"; user may not be set)',
    ],
    [
      { spec: { securityContext: { seccompProfile: { type: 'Unconfined' } } } },
      'seccompProfile (pod must not set securityContext.seccompProfile.type to "Unconfined")',
    ],
    [
      { security: { appArmorProfile: { type: 'Unconfined' } } },
      'forbidden AppArmor profile (container "a" must not set AppArmor profile type to "Unconfined")',
    ],
    [
      { spec: { securityContext: { sysctls: [{ name: 'kernel.msgmax', value: '1' }] } } },
      'forbidden sysctls (kernel.msgmax)',
    ],
    [
      { spec: { securityContext: { windowsOptions: { hostProcess: true } } } },
      'hostProcess (pod must not set securityContext.windowsOptions.hostProcess=true)',
    ],
    [
      { container: { livenessProbe: { tcpSocket: { port: 1, host: '10.0.0.1' } } } },
      'probe or lifecycle host (container "a" uses probe or lifecycle host "10.0.0.1")',
    ],
  ];
  for (const [one, expected] of cases) {
    t.equal(evaluate('baseline', podLike(one)), expected);
    t.equal(evaluate('privileged', podLike(one)), '');
  }
  t.end();
});

t.test('pod security: restricted requires explicit hardening', (t) => {
  t.equal(evaluate('restricted', podLike({ security: GOOD })), '');
  t.equal(
    evaluate('restricted', podLike({})),
    'allowPrivilegeEscalation != false (container "a" must set securityContext.allowPrivilegeEscalation=false), unrestricted capabilities (container "a" must set securityContext.capabilities.drop=["ALL"]), runAsNonRoot != true (pod or container "a" must set securityContext.runAsNonRoot=true), seccompProfile (pod or container "a" must set securityContext.seccompProfile.type to "RuntimeDefault" or "Localhost")',
  );
  const cases: readonly [Case, string][] = [
    [
      {
        security: { ...GOOD, capabilities: { drop: ['ALL'], add: ['CHOWN', 'NET_BIND_SERVICE'] } },
      },
      'unrestricted capabilities (container "a" must not include "CHOWN" in securityContext.capabilities.add)',
    ],
    [
      { security: { ...GOOD, runAsUser: 0 } },
      'runAsUser=0 (container "a" must not set runAsUser=0)',
    ],
    [
      { security: { ...GOOD, runAsNonRoot: false } },
      'runAsNonRoot != true (container "a" must not set securityContext.runAsNonRoot=false)',
    ],
    [
      { security: GOOD, spec: { volumes: [{ name: 'v', hostPath: { path: '/' } }] } },
      'restricted volume types (volume "v" uses restricted volume type "hostPath")',
    ],
    [{ security: GOOD, spec: { hostIPC: true } }, 'host namespaces (hostIPC=true)'],
  ];
  for (const [one, expected] of cases) t.equal(evaluate('restricted', podLike(one)), expected);
  t.end();
});

t.test('pod security: the pod security context applies to its containers', (t) => {
  const { runAsNonRoot, seccompProfile, ...security } = GOOD;
  const spec = { securityContext: { runAsNonRoot, seccompProfile } };
  t.equal(evaluate('restricted', podLike({ spec, security })), '');
  t.end();
});

t.test('pod security: a version has the checks of its release', (t) => {
  const port = { name: 'net.ipv4.ip_local_reserved_ports', value: '1' };
  const spec = { securityContext: { sysctls: [port] } };
  t.equal(evaluate('baseline', podLike({ spec }), 26), `forbidden sysctls (${port.name})`);
  t.equal(evaluate('baseline', podLike({ spec }), 27), '');
  const root = { security: { runAsNonRoot: true } };
  t.equal(evaluate('restricted', podLike(root), 7), '');
  t.match(evaluate('restricted', podLike(root), 8), /^allowPrivilegeEscalation[^,]*$/);
  const windows = { spec: { os: { name: 'windows' } }, ...root };
  t.not(evaluate('restricted', podLike(windows), 24), '');
  t.equal(evaluate('restricted', podLike(windows), 25), '');
  const key = 'container.seccomp.security.alpha.kubernetes.io/a';
  const annotated = podLike({}, { [key]: 'unconfined' });
  t.equal(
    evaluate('baseline', annotated, 18),
    `seccompProfile (forbidden annotation ${key}="unconfined")`,
  );
  t.equal(evaluate('baseline', annotated, 19), '');
  t.end();
});

t.test('pod security: labels are the policy; warn defaults to enforce', (t) => {
  const label = (name: string) => `pod-security.kubernetes.io/${name}`;
  const { policy } = policyOf({
    [label('enforce')]: 'baseline',
    [label('enforce-version')]: 'v1.24',
  });
  const baseline = { level: 'baseline', version: 24 };
  t.match(policy, { enforce: baseline, warn: baseline, audit: { level: 'privileged' } });
  const wrong = policyOf({ [label('enforce')]: 'strict', [label('warn-version')]: '1.24' });
  t.match(wrong.policy, { enforce: { level: 'restricted' }, warn: { level: 'privileged' } });
  t.strictSame(
    wrong.errors.map(({ field, detail }) => `${field}: ${detail}`),
    [
      `metadata.labels[${label('enforce')}]: must be one of privileged, baseline, restricted`,
      `metadata.labels[${label('warn-version')}]: must be "latest" or "v1.x"`,
    ],
  );
  t.end();
});
