import { mkdirSync, writeFileSync } from 'node:fs';
import t from 'tap';
import { resolveConfig } from '../../src/settings/config.ts';
import { readConfigFile, withSettingsSaved } from '../../src/settings/config-file.ts';
import { flagOf, SETTING_KEYS } from '../../src/settings/settings.ts';
import { savedForms } from '../support/saved-forms.ts';
import { testdir } from '../support/testdir.ts';

const folder = testdir(t);
const path = `${folder}/config.yaml`;

/** The settings that the file gives, and its warnings without the path. */
async function load(content: string | Buffer) {
  writeFileSync(path, content);
  const file = await readConfigFile(path);
  const { config, given } = resolveConfig({ flags: {}, environment: {}, file });
  const settings = Object.fromEntries([...given].map((key) => [key, config[key]]));
  return { settings, warnings: file.warnings?.map((text) => text.replace(`${path}: `, '')) };
}

t.test('config file: every saved form gives the same settings', async (t) => {
  const text = '# site\n---\nzone: 010\nconsole: no\ningress: False\napi-port: 7000\n---\n';
  const settings = { zone: '010', console: false, ingress: 'off', apiPort: 7000 };
  for (const [name, bytes] of savedForms(text)) {
    t.strictSame(await load(bytes), { settings, warnings: [] }, name);
  }
  t.strictSame((await load(Buffer.from('zone: no # Küche', 'latin1'))).settings, { zone: 'no' });
  t.strictSame(await load('# nothing\n'), { settings: {}, warnings: [] });
});

t.test('config file: every setting may be spelled as its flag', async (t) => {
  const sampleOf = (key: string) =>
    ({ serviceNodePortRange: '1-2', containerRuntimeEndpoint: 'docker' })[key] ?? key;
  writeFileSync(
    path,
    SETTING_KEYS.map((key) => `${flagOf(key).slice(2)}: ${sampleOf(key)}\n`).join(''),
  );
  const { values } = await readConfigFile(path);
  t.strictSame(values, Object.fromEntries(SETTING_KEYS.map((key) => [key, sampleOf(key)])));
});

t.test('config file: a refusal names the file, the key as written and the remedy', async (t) => {
  mkdirSync(`${folder}/k3s/agent`, { recursive: true });
  writeFileSync(`${folder}/k3s/agent/k3scontroller.kubeconfig`, '');
  for (const [text, message] of [
    ['apiport: 1\nnode_name: a', /"apiport" \(did you mean apiPort\?\).*did you mean node.?name/i],
    ['constructor: 1', /unknown key "constructor" \(the keys are the flags of skein up --help/],
    ['api-port: x', /api-port: expected a whole number/],
    ['apiPort: 1\napi-port: 1', /apiPort and api-port are one setting/],
    ['- apiPort', /expected a map/],
    ['zone:a', /expected a map/],
    ['zone: a\napiPort: [', /line 2: invalid YAML/],
    ['server: https://a.test:6443\ntoken: hush', /server is refused .*skein join/],
    ['datastore-endpoint: mysql://me:hush@a.test', /datastore-endpoint is refused/],
    ['node-taint: [a=b]', /node-taint: expected taints like/],
    ['flannel-backend: ipsec', /podNetworkEncryption: required/],
    ['flannel-backend: udp', /expected one of vxlan, host-gw/],
    ['kube-apiserver-arg: [oidc-signing-algs=hush]', /arg: oidc-signing-algs is refused/],
    ['kubelet-arg: [port=x]', /kubelet-arg: port: expected a whole number/],
    [`data-dir: ${folder}/k3s`, /holds the data of k3s/],
  ] as const) {
    const error = await t.rejects(load(text), { code: 'config-invalid', message }, text);
    t.match(String(error), `${path}: `);
    t.notMatch(String(error), 'hush');
  }
  await t.rejects(readConfigFile(`${folder}/absent.yaml`), /absent\.yaml: ENOENT/);
});

t.test('config file: the keys of k3s set what is the same here', async (t) => {
  const { settings, warnings } = await load(`
cluster-init: true
rootless: false
selinux: false
https-listen-port: 7443
node-ip: 192.0.2.7
tls-san: [api.test]
debug: true
disable: traefik,servicelb
disable-network-policy: true
embedded-registry: false
flannel-backend: wireguard-native
kubelet-arg:
  - eviction-hard=memory.available<1Gi,nodefs.available<5%
  - --container-log-max-size=20Mi
  - image-gc-high-threshold=90
kube-apiserver-arg: [anonymous-auth=false, audit-log-maxage=7]
kube-controller-manager-arg: [terminated-pod-gc-threshold=10]
`);
  t.strictSame(warnings, []);
  t.strictSame(settings, {
    apiPort: 7443,
    advertiseAddress: ['192.0.2.7'],
    tlsSan: ['api.test'],
    logLevel: 'debug',
    ingress: 'off',
    loadBalancer: 'off',
    networkPolicy: false,
    peerImages: 'off',
    podNetworkEncryption: 'required',
    evictionHard: ['memory.available<1Gi', 'nodefs.available<5%'],
    containerLogMaxMib: 20,
    imageGcHighThresholdPercent: 90,
    anonymousAuth: false,
    auditLogMaxage: 7,
    terminatedPodGcThreshold: 10,
  });
});

t.test('config file: an entry without effect gets a warning with what replaces it', async (t) => {
  for (const [text, warning] of [
    ['token: hush', /^token has no effect; .*skein join/],
    ['etcd-s3-secret-key: hush', /skein backup/],
    ['write-kubeconfig: /etc/kubeconfig', /skein kubeconfig/],
    ['write-kubeconfig-mode: 0644', /skein kubeconfig/],
    ['node-label: [kubernetes.io/role=b]', /kubectl label node/],
    ['disable: [metrics-server]', /^disable: metrics-server has no effect/],
    ['kubelet-arg: [anonymous-auth=true]', /^kubelet-arg: anonymous-auth has no effect/],
    ['kube-controller-manager-arg: [terminated-pod-gc-threshold=few]', /a whole number/],
    ['kube-controller-manager-arg: [1]', /has no effect/],
    ['cluster-dns: 10.43.0.10', /the node's resolver/],
    ['tls-san:\n# - api.test', /give it a value/],
  ] as const) {
    const { settings, warnings } = await load(text);
    t.strictSame(settings, {}, text);
    t.match(warnings, [warning]);
    t.notMatch(String(warnings), 'hush');
  }
  t.strictSame(await load('https-listen-port: 1\napiPort: 2'), {
    settings: { apiPort: 2 },
    warnings: ['https-listen-port has no effect; remove it, or apiPort, which wins'],
  });
  const own = await load('cluster-dns: 10.43.0.10\ndisable: [coredns]');
  t.strictSame(own.settings, { clusterDns: ['10.43.0.10'] });
});

t.test('config file: saving keeps spellings, other values and comments', async (t) => {
  const text = '# site\n---\nnode-name: a # shop\nzone: 010\nconsole: no\n---\n';
  for (const [name, bytes] of savedForms(text)) {
    t.equal(
      withSettingsSaved(bytes, { nodeName: 'b', apiPort: '443', zone: '010' }),
      '# site\n---\nnode-name: b # shop\nzone: 010\nconsole: no\napiPort: "443"\n---\n',
      name,
    );
  }
  const dns = withSettingsSaved(Buffer.from('cluster-dns: 10.43.0.10'), {
    clusterDns: '10.43.0.10',
  });
  t.strictSame(await load(dns ?? ''), { settings: { clusterDns: ['10.43.0.10'] }, warnings: [] });
  t.equal(withSettingsSaved(Buffer.from('#zone:'), { zone: 'a' }), '#zone:\nzone: a\n');
});

t.test('config file: a list of k3s with a plus adds to the one without', async (t) => {
  const text = `
node-label+: [b=2]
node-label: [a=1]
node-taint+: [a:NoExecute]
kubelet-arg: eviction-hard=memory.available<1Gi,nodefs.available<5%
kubelet-arg+: [max-pods=20]
tls-san: a.test, b.test
tls-san+: c.test
disable:
disable+: [traefik]
`;
  t.strictSame(await load(text), {
    settings: {
      nodeLabel: ['a=1', 'b=2'],
      nodeTaint: ['a:NoExecute'],
      evictionHard: ['memory.available<1Gi', 'nodefs.available<5%'],
      maxPods: 20,
      tlsSan: ['a.test', 'b.test', 'c.test'],
      ingress: 'off',
    },
    warnings: [],
  });
  t.match((await load('node-label+:')).warnings, [/give it a value/]);
  t.match((await load('flannel-backend+: ipsec')).warnings, [/no effect/], 'as in 0.4.0');
  await t.rejects(load('node-name+: a'), /did you mean node-name\?/);
  const saved = withSettingsSaved(Buffer.from('tls-san+: [a.test]'), { tlsSan: 'b.test' });
  t.strictSame((await load(saved ?? '')).settings, { tlsSan: ['b.test'] }, 'a flag replaces it');
});

t.test('config file: what started a node of 0.3.0 still does', async (t) => {
  const latin1 = Buffer.from('zone: a\ndataDir: /srv/küche\n', 'latin1');
  const dataDir = '/srv/k\ufffdche';
  const { settings, warnings } = await load(latin1);
  t.strictSame(settings, { zone: 'a', dataDir });
  t.match(warnings, [/^line 2: .*save the file as UTF-8/]);
  t.equal(withSettingsSaved(latin1, { zone: 'b' }), `zone: b\ndataDir: ${dataDir}\n`);
  mkdirSync(`${folder}/both/agent`, { recursive: true });
  writeFileSync(`${folder}/both/agent/k3scontroller.kubeconfig`, '');
  writeFileSync(`${folder}/both/cluster.json`, '');
  t.match(await load(`dataDir: ${folder}/both`), {
    settings: { dataDir: `${folder}/both` },
    warnings: [/holds the data of k3s, which skein reset would delete/],
  });
});

t.test('config file: a folder of further files gets a warning', async (t) => {
  const other = `${folder}/other.yaml`;
  writeFileSync(other, '');
  mkdirSync(`${other}.d`);
  t.match((await readConfigFile(other)).warnings, [/other\.yaml\.d are not read; merge them/]);
});

t.test("config file: k3s's keys for snapshots are obeyed", async (t) => {
  const lines = [
    'disable-snapshots: true',
    'snapshot-dir: /mnt',
    'snapshot-retention: 9',
    'snapshot-schedule-cron: 0 */6 * * *',
  ];
  t.strictSame(await load(lines.map((line) => `etcd-${line}`).join('\n')), {
    settings: {
      snapshots: 'off',
      snapshotDir: '/mnt',
      snapshotRetention: 9,
      snapshotInterval: '6h',
    },
    warnings: [],
  });
});
