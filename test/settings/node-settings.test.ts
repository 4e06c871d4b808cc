import { writeFileSync } from 'node:fs';
import t from 'tap';
import { checkPodSupported } from '../../agents/node/pods/security/security-context.ts';
import { loadConfig } from '../../src/cli/settings-flags.ts';
import { resolveConfig } from '../../src/settings/config.ts';
import { kubeletConfiguration } from '../../src/settings/kubelet-configuration.ts';
import { testdir } from '../support/testdir.ts';

const folder = testdir(t);
const configOf = (flags: object) => resolveConfig({ flags, environment: {} }).config;

async function load(...lines: string[]) {
  writeFileSync(`${folder}/config.yaml`, lines.join('\n'));
  return loadConfig({ config: `${folder}/config.yaml` });
}

/** Writes a KubeletConfiguration, and returns the line of config.yaml that names it. */
function kubeletFile(...fields: string[]): string {
  writeFileSync(`${folder}/kubelet.yaml`, ['kind: KubeletConfiguration', ...fields].join('\n'));
  return `kubelet-arg: [config=${folder}/kubelet.yaml]`;
}

t.test('node settings: a value that the Node could not have is refused at the start', async (t) => {
  for (const [flags, message] of [
    [{ nodeLabel: 'node-role.kubernetes.io/db=' }, /set node-role.kubernetes.io\/db with kubectl/],
    [{ nodeLabel: 'a=b,node-restriction.kubernetes.io/skein-role=replica' }, /may give itself/],
    [{ nodeLabel: 'kubernetes.io/os=plan9' }, /sets itself/],
    [{ nodeLabel: 'a=b c' }, /--node-label: expected labels like/],
    [{ nodeLabel: 'topology.kubernetes.io/zone=a', zone: 'b' }, /expected one zone/],
    [{ nodeTaint: 'a=b' }, /--node-taint: expected taints like/],
    [{ nodeTaint: 'a=b:Never' }, /one of NoSchedule/],
    [{ maxPods: '0' }, /--max-pods/],
    [{ allowedUnsafeSysctls: 'vm.swappiness' }, /each pod has for itself/],
    [{ allowedUnsafeSysctls: 'kernel.*' }, /each pod has for itself/],
    [{ cloudProvider: 'aws' }, /one of external/],
    [{ serviceNodePortRange: '9-8' }, /like 30000-32767/],
    [{ serviceNodePortRange: '1-65536' }, /like 30000-32767/],
  ] as const) {
    t.throws(() => configOf(flags), { code: 'config-invalid', message }, JSON.stringify(flags));
  }
});

t.test('node settings: a cloud provider turns the load balancer off by default', async (t) => {
  t.equal(configOf({}).loadBalancer, 'on');
  t.equal(configOf({ cloudProvider: 'external' }).loadBalancer, 'off');
  t.equal(configOf({ cloudProvider: 'external', loadBalancer: 'on' }).loadBalancer, 'on');
});

t.test("node settings: k3s's keys, the kubelet's flags and its file add up", async (t) => {
  const kubelet = `${folder}/kubelet.yaml`;
  writeFileSync(
    kubelet,
    `kind: KubeletConfiguration
maxPods: 20
providerID: cloud://7
allowedUnsafeSysctls: [net.core.somaxconn]
registerWithTaints: [{ key: c, effect: NoExecute }]
evictionHard: { memory.available: 1Gi }
cpuManagerPolicy: static`,
  );
  const { config, warnings } = await load(
    'node-label: [a=1, node-role.kubernetes.io/x=y, b=2]',
    'node-taint: [a=b:NoSchedule]',
    'kube-apiserver-arg: [service-node-port-range=80-90]',
    'kubelet-arg:',
    ...['node-labels=c=3,a=4', 'register-with-taints=b:NoExecute', 'max-pods=30'].map(
      (one) => `- ${one}`,
    ),
    ...['cloud-provider=external', `config=${kubelet}`].map((one) => `- ${one}`),
  );
  t.hasStrict(config, {
    nodeLabel: ['a=4', 'b=2', 'c=3'],
    serviceNodePortRange: { first: 80, last: 90 },
    cloudProvider: 'external',
    evictionHard: ['memory.available<1Gi'],
  });
  t.hasStrict(kubeletConfiguration(config, 2 ** 33), {
    kubeReserved: { memory: '470Mi' },
    maxPods: 30,
    providerID: 'cloud://7',
    allowedUnsafeSysctls: ['net.core.somaxconn'],
    registerWithTaints: [{ key: 'a', value: 'b' }, { key: 'b' }, { key: 'c' }],
  });
  t.match(warnings, [
    /kubectl label node/,
    /maxPods has no effect.*max-pods, which wins/,
    /cpuManagerPolicy has no/,
  ]);
  t.match((await load('kubelet-arg: [config=/absent, max-pods=0]')).warnings, [
    /max-pods/,
    /absent/,
  ]);
});

t.test("node settings: a kubelet's file does not bring the DNS and paths of k3s", async (t) => {
  for (const [field, key] of [
    ['clusterDNS: [10.43.0.10]', 'clusterDns'],
    ['clusterDNS: [169.254.20.10]', 'clusterDns'],
    ['clusterDomain: k3s.local', 'clusterDomain'],
    ['resolvConf: /var/lib/rancher/k3s/agent/etc/resolv.conf', 'resolvConf'],
    ['staticPodPath: /var/lib/rancher/k3s/agent/pod-manifests', 'podManifestPath'],
    ['cgroupRoot: /k3s', 'cgroupRoot'],
  ] as const) {
    const { config, warnings } = await load(kubeletFile(field));
    t.equal(config[key], configOf({})[key], field);
    t.match(warnings, [new RegExp(`${field.split(':')[0]} has no effect.*write ${key} in`)]);
  }
});

t.test('node settings: a contradicting value that 0.4.0 warned of is dropped', async (t) => {
  const zoned = await load('zone: a', 'node-label: [x=1, topology.kubernetes.io/zone=b, y=2]');
  t.strictSame([zoned.config.zone, zoned.config.nodeLabel], ['a', ['x=1', 'y=2']]);
  t.match(zoned.warnings, [/node-label: the entry ".*zone=b" is skipped.*expected one zone/]);
  for (const [field, key] of [
    ['imageGCHighThresholdPercent: 70', 'imageGcHighThresholdPercent'],
    ['evictionSoft: { memory.available: 1Gi }', 'evictionSoft'],
  ] as const) {
    const { config, given, warnings } = await load(kubeletFile(field, 'maxPods: 20'));
    t.strictSame([config[key], given.has(key), config.maxPods], [configOf({})[key], false, 20]);
    t.match(warnings, [new RegExp(`${field.split(':')[0]}: ".*" has no effect`)]);
  }
  await load('node-label: [topology.kubernetes.io/zone=b]');
  const flagged = await loadConfig({ config: `${folder}/config.yaml`, zone: 'a' });
  t.strictSame(flagged.config.nodeLabel, [], 'the other value may be a flag');
});

t.test('node settings: values that need each other survive the drop of a third', async (t) => {
  const { config, warnings } = await load(
    'zone: a',
    'node-label: [topology.kubernetes.io/zone=b]',
    kubeletFile(
      'imageGCHighThresholdPercent: 70',
      'imageGCLowThresholdPercent: 60',
      'evictionSoft: { memory.available: 1Gi }',
      'evictionSoftGracePeriod: { memory.available: 1m }',
    ),
  );
  t.hasStrict(config, { imageGcHighThresholdPercent: 70, evictionSoft: ['memory.available<1Gi'] });
  t.equal(warnings.length, 1);
});

t.test('node settings: a contradiction of other keys is refused', async (t) => {
  await t.rejects(load('zone: a', 'nodeLabel: topology.kubernetes.io/zone=b'), /one zone/);
  await t.rejects(load('kubelet-arg: [image-gc-high-threshold=70, max-pods=9]'), /to be lower/);
});

t.test('node settings: an allowed unsafe sysctl passes, except in a host namespace', async (t) => {
  const unsafeSysctls = configOf({
    allowedUnsafeSysctls: 'kernel.msg*,net.core.somaxconn',
  }).allowedUnsafeSysctls;
  const check = (name: string, more = {}) => {
    const spec = { containers: [], securityContext: { sysctls: [{ name, value: '1' }] }, ...more };
    return checkPodSupported({ metadata: { name: 'a' }, spec }, { appArmor: true, unsafeSysctls })
      ?.message;
  };
  t.strictSame([check('kernel.msgmax'), check('net/core/somaxconn')], [undefined, undefined]);
  t.match(check('net.core.rmem_max'), 'not allowlisted');
  t.match(check('kernel.msgmax', { hostIPC: true }), 'host IPC');
  t.match(check('net.core.somaxconn', { hostNetwork: true }), 'host Net');
});

t.test("node settings: the API server's access flags map, except those of a proxy", async (t) => {
  const flags = 'authentication-token-webhook-config-file=/a, requestheader-allowed-names=b';
  const { config, given, warnings } = await load(`kube-apiserver-arg: [${flags}]`);
  t.equal(config.authenticationTokenWebhookConfigFile, '/a');
  t.notOk(given.has('requestheaderAllowedNames'));
  t.match(warnings, [/write the key requestheader-allowed-names/]);
});

t.test('node settings: the warning of an invalid entry of a list names that entry', async (t) => {
  const { config, warnings } = await load(
    'node-label: [disk=ssd, node-role.kubernetes.io/worker=true]',
    'kubelet-arg: ["allowed-unsafe-sysctls=net.core.somaxconn,fs.inotify.*"]',
  );
  t.hasStrict(config, { nodeLabel: ['disk=ssd'], allowedUnsafeSysctls: ['net.core.somaxconn'] });
  t.match(warnings, [
    /node-label: the entry "node-role.kubernetes.io\/worker=true" is skipped; .*kubectl label/,
    /allowed-unsafe-sysctls: the entry "fs.inotify.\*" is skipped; expected sysctls/,
  ]);
  t.notMatch(String(warnings), 'no effect');
});

t.test('node settings: an invalid value stops a start, except under the key of k3s', async (t) => {
  for (const [ours, theirs, value] of [
    ['nodeLabel', 'node-label', 'node-role.kubernetes.io/db=true'],
    ['serviceNodePortRange', 'service-node-port-range', '30000:32767'],
  ] as const) {
    await t.rejects(load(`${ours}: ${value}`), { code: 'config-invalid' });
    const { given, warnings } = await load(`${theirs}: ${value}`);
    t.strictSame([given.has(ours), warnings.length], [false, 1]);
  }
});

t.test('node settings: a misspelled flag of a component gets the similar one', async (t) => {
  const { warnings } = await load(
    'kubelet-arg: [max-pod=20, allowed-unsafe-sysctl=a, register-with-taint=a, cert-dir=/a]',
    'kube-apiserver-arg: [audit-log-max-age=7]',
  );
  t.strictSame(
    warnings.map((text) => /did you mean (.*)\?/.exec(text)?.[1]),
    ['max-pods', 'allowed-unsafe-sysctls', 'register-with-taints', undefined, 'audit-log-maxage'],
  );
});

t.test('node settings: a label or taint that a later one replaces gets a warning', async (t) => {
  const { config, warnings } = await load(
    'node-taint: [gpu=a:NoSchedule, gpu=c:NoExecute, gpu=b:NoSchedule]',
    'node-label: [same=1, same=1]',
  );
  t.strictSame(config.nodeTaint, ['gpu=b:NoSchedule', 'gpu=c:NoExecute']);
  t.strictSame(warnings, [
    `${folder}/config.yaml: node-taint: the entry "gpu=a:NoSchedule" is skipped, because "gpu=b:NoSchedule" replaces it; remove one`,
  ]);
  const flagged = await loadConfig({ config: `${folder}/config.yaml`, nodeLabel: 'a=1, a=2' });
  t.match(flagged.warnings, [/^--node-label: the entry "a=1" is skipped, because "a=2"/]);
});

t.test('node settings: a given reserve replaces the derived one, even an empty one', async (t) => {
  const reserveOf = (flags: object) =>
    (kubeletConfiguration(configOf(flags), 2 ** 33) as { kubeReserved: object }).kubeReserved;
  t.strictSame(reserveOf({}), { memory: '1190Mi' });
  t.strictSame(reserveOf({ kubeReserved: 'memory=200Mi' }), { memory: '200Mi' });
  t.strictSame(reserveOf({ kubeReserved: 'cpu=1' }), { cpu: '1' });
  t.strictSame(reserveOf({ kubeReserved: '' }), {});
});
