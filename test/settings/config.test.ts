import t from 'tap';
import { resolveConfig } from '../../src/settings/config.ts';
import {
  definitionOf,
  flagOf,
  SETTING_KEYS,
  SETTINGS,
  variableOf,
} from '../../src/settings/settings.ts';

const NOTHING = { flags: {}, environment: {} };
const refusal = (message: RegExp) => ({ code: 'config-invalid', message });

t.test(
  'config: a flag wins over its variable, that over the file, that over the default',
  async (t) => {
    const file = {
      path: '/etc/skein.yaml',
      values: { apiPort: 1003, meshPort: 2003, votersMax: 3 },
    };
    const environment = { SKEIN_API_PORT: '1002', SKEIN_MESH_PORT: '2002' };
    const { config, given } = resolveConfig({ flags: { apiPort: '1001' }, environment, file });
    t.equal(config.apiPort, 1001);
    t.equal(config.meshPort, 2002);
    t.equal(config.votersMax, 3);
    t.equal(config.logLevel, 'info');
    t.strictSame([...given].sort(), ['apiPort', 'meshPort', 'votersMax']);
  },
);

t.test('config: every default is valid for its own reader', async (t) => {
  const { config, given } = resolveConfig({ ...NOTHING, flags: { nodeName: 'node1' } });
  t.strictSame([...given], ['nodeName']);
  for (const key of SETTING_KEYS) {
    t.strictSame(SETTINGS[key].read(config[key]), config[key], key);
  }
});

t.test('config: an empty variable counts as unset', async (t) => {
  const { config, given } = resolveConfig({ ...NOTHING, environment: { SKEIN_API_PORT: '' } });
  t.equal(config.apiPort, 6443);
  t.notOk(given.has('apiPort'));
});

const BAD: Readonly<Record<string, readonly [readonly unknown[], RegExp]>> = {
  dataDir: [['', 'relative', 5, null, []], /absolute path|non-empty text/],
  nodeName: [
    ['', 'Node1', 'a_b', '-a', 'a-', 'a..b', 'a.-b', 'x'.repeat(64), 7, '../x', 'a b', 'ä'],
    /RFC 1123|non-empty text/,
  ],
  advertiseAddress: [
    [
      '',
      'node1',
      '1.2.3',
      '1.2.3.256',
      '::',
      'fe80::1',
      'fd00::1%eth0',
      'fd00::1,fd00::2',
      '10.0.0.1,::ffff:10.0.0.2',
      '0.0.0.0',
    ],
    /IPv4|reach|non-empty/,
  ],
  authorizationPolicyFile: [['policy.jsonl'], /absolute path/],
  oidcIssuerUrl: [['http://id.example.com', 'id.example.com'], /begins with https/],
  oidcClientId: [[5], /non-empty text/],
  oidcUsernamePrefix: [[5], /non-empty text/],
  oidcGroupsClaim: [[5], /non-empty text/],
  oidcGroupsPrefix: [[5], /non-empty text/],
  oidcUsernameClaim: [[''], /non-empty text/],
  oidcRequiredClaim: [['hd', '=a', ['a=b', 'c']], /name of a claim and its value/],
  serviceAccountIssuer: [['', [], ['a', 'a'], ':a', 'https://a b'], /non-empty|only once|a URL/],
  consoleOidcClientSecretFile: [['secret'], /absolute path/],
  oidcCaFile: [['ca.pem'], /absolute path/],
  maxRequestsInflight: [[7, 'many', 10_001], /whole number|non-empty text/],
  anonymousAuth: [['', 'ja'], /one of true, false|non-empty text/],
  chartsDir: [['charts'], /absolute/],
  helmController: [['of'], /one of true, false/],
  console: [['', 'of'], /one of true, false|non-empty text/],
  tokenAuthFile: [['tokens.csv'], /absolute path/],
  authorizationMode: [['', 'rbac', 'RBAC,', 'webhook'], /one of|non-empty text/],
  authorizationConfig: [['chain.yaml'], /absolute path/],
  authorizationWebhookConfigFile: [['hook.yaml'], /absolute path/],
  authorizationWebhookVersion: [['v2'], /v1, v1beta1/],
  authorizationWebhookCacheAuthorizedTtl: [['5'], /a duration like/],
  authorizationWebhookCacheUnauthorizedTtl: [['5'], /a duration like/],
  authenticationConfig: [['issuers.yaml'], /absolute path/],
  authenticationTokenWebhookConfigFile: [['hook.yaml'], /absolute path/],
  authenticationTokenWebhookVersion: [['v2'], /v1, v1beta1/],
  authenticationTokenWebhookCacheTtl: [['5'], /a duration like/],
  requestheaderClientCaFile: [['ca.crt'], /absolute path/],
  requestheaderAllowedNames: [['a,,b'], /non-empty text/],
  requestheaderUsernameHeaders: [['X User', 'Authorization'], /name of a header/],
  requestheaderUidHeaders: [['X-Uid:'], /name of a header/],
  requestheaderGroupHeaders: [['Impersonate-Group'], /name of a header/],
  requestheaderExtraHeadersPrefix: [['Content-'], /name of a header/],
  admissionControlConfigFile: [['admission.yaml'], /absolute path/],
  bindAddress: [['', 'eth0', '[::]'], /an IPv4 or IPv6 address|non-empty text/],
  apiAddress: [['api.example.com', '127.0.0.2', '0.0.0.0', '10.0.0.9/24'], /address/],
  clusterName: [['My cluster'], /lower-case/],
  tlsCertFile: [['tls.crt', 5], /absolute path|non-empty text/],
  tlsPrivateKeyFile: [['tls.key', 5], /absolute path|non-empty text/],
  tlsSan: [
    ['https://api.example.com', 'api:6443', '10.0.0.300', 'a,,b', 'a.*.b'],
    /DNS names|non-empty/,
  ],
  writeKubeconfig: [['maybe'], /true, false/],
  imagesDir: [['images'], /absolute/],
  snapshots: [['daily'], /on, off/],
  snapshotInterval: [['0s', '12'], /at least 10s|a duration like/],
  snapshotRetention: [[0, 1001], /1 to 1000|non-empty text/],
  snapshotDir: [['snapshots'], /absolute/],
  manifestsDir: [['manifests'], /absolute/],
  apiPort: [['', '0', '65536', '80.5', 'http', ' ', -1, 1.5, '0x50x'], /1 to 65535|non-empty text/],
  kubeletPort: [[-1, 70_000], /0 to 65535|non-empty text/],
  shutdownGracePeriod: [['9s', '26m', '90'], /10s to 25m|a duration like/],
  nodeLeaseDurationSeconds: [[-1, '40s'], /0 to 86400|non-empty text/],
  nodeLabel: [['a=b=c', 'a,,b', 'k8s.io/a=b'], /labels|non-empty text/],
  nodeTaint: [['a', 'a=b:Never', ':NoSchedule'], /taints like/],
  maxPods: [['0', 'many'], /1 to 10000/],
  allowedUnsafeSysctls: [['*', 'vm.swappiness', 'net.*.a'], /each pod has/],
  cloudProvider: [['aws'], /one of external/],
  providerId: [[7], /non-empty text/],
  serviceNodePortRange: [['80', '9-8', '0-9', '1-65536'], /ports like/],
  listRemovedVersions: [['ja'], /one of true, false/],
  fleetPort: [['0', 70_000], /1 to 65535/],
  httpsPort: [['-1', 70_000], /0 to 65535/],
  meshPort: [['0', 70_000, null], /1 to 65535|non-empty text/],
  peers: [
    ['', 'a b', 'host:0', 'host:99999', '1.2.3', '1.2.3.4.5:80', '/ip4/nowhere', 'http://x', ':80'],
    /host, host:port .* or a multiaddr|non-empty text/,
  ],
  containerRuntimeEndpoint: [
    ['containerd', 'tcp://127.0.0.1:1', 'unix:///var/run/docker.sock'],
    /socket of containerd.*or the word docker/,
  ],
  dockerSocket: [['docker.sock', 'tcp://127.0.0.1:1'], /absolute path.*remote/],
  cniBinDirs: [['', '/a,b', '/a,,/b', []], /absolute path|non-empty text|at least one/],
  cniConfDir: [['net.d'], /absolute path/],
  clusterCidr: [
    [
      '10.0.0.0',
      '10.0.0.0/7',
      '10.0.0.0/23',
      '10.0.0.1/16',
      '10.0/16',
      'x/16',
      '10.0.0.0/ 16',
      '10.0.0.0/1e1',
    ],
    /IPv4 range like .* of \/8 to \/22|first address of its range/,
  ],
  serviceCidr: [['10.96.0.0/25', '10.96.0.0/11', '10.96.1.0/16'], /\/12 to \/24|first address/],
  secretsEncryption: [['', 'ja', 1, null], /one of true, false|non-empty text/],
  warmUp: [['', 'ja', 1, null], /one of true, false|non-empty text/],
  networkPolicy: [['', 'ja', 1, null], /one of true, false|non-empty text/],
  serviceProxy: [['false', 'none'], /on, off/],
  podNetworkEncryption: [['on', 'wireguard'], /off, preferred, required/],
  podNetworkKeyHours: [[0, '1d'], /whole number/],
  podNetwork: [['flannel', 'VXLAN', 1], /vxlan, auto|non-empty text/],
  defaultTolerationSeconds: [['-1', '86401', 'soon'], /0 to 86400/],
  standIns: [['false', 'none'], /on, off/],
  terminatedPodGcThreshold: [['-1', '1.5', 'all'], /whole number/],
  enableAdmissionPlugins: [['Quota', 'LimitRanger,'], /LimitRanger, .*ResourceQuota|non-empty/],
  disableAdmissionPlugins: [['resourcequota'], /LimitRanger, .*ResourceQuota/],
  votersMax: [['0', '2', '4', '7', 'all'], /1 to 5|1, 3 or 5/],
  replicasMax: [['0', '101', 'all'], /1 to 100/],
  reads: [['fast', 'LEASE'], /quorum, lease/],
  link: [['slow', 'METERED'], /normal, metered/],
  zone: [['-a', 'a b', 'x'.repeat(64)], /value of a label/],
  historyMinutes: [['0', '1441', 'long'], /1 to 1440/],
  historyMib: [['0', '4097'], /1 to 4096/],
  storeQuotaMib: [['15', '65537', 'none'], /16 to 65536/],
  diskReserveMib: [['-1', 'all'], /0 to 1048576/],
  ingress: [['none'], /on, off/],
  ingressAccessLog: [['access.log'], /absolute path/],
  loadBalancer: [['none'], /on, off/],
  loadBalancerAddresses: [
    ['10.0.0.9-10.0.0.1', '10.0.0.1-fd00::1', '10.0.0.0/33'],
    /ascending range/,
  ],
  cloudVolumes: [['aws', 'on'], /local, off/],
  cgroupRoot: [['pods'], /absolute path/],
  kubeReserved: [['200Mi', 'disk=1Gi', 'memory=-1', 'memory=1=2'], /amounts like memory=200Mi/],
  systemReserved: [['memory', 'cpu=fast'], /amounts like memory=200Mi/],
  podPidsLimit: [['-1', 'many'], /0 to 4194304/],
  evictionHard: [
    ['memory.available=1Gi', 'nodefs.available<0%', 'nodefs.available<101%', 'memory<1Gi'],
    /thresholds like memory.available<100Mi|one of the signals/,
  ],
  containerLogMaxMib: [['0', '10Mi'], /1 to 10240/],
  containerLogMaxFiles: [['1', '101'], /2 to 100/],
  keptLogsMib: [['-1', '1Gi'], /0 to 65536/],
  keptLogsHours: [['-1', '7d'], /0 to 87600/],
  evictionSoft: [['memory.available', 'disk<1Gi'], /thresholds like|one of the signals/],
  evictionSoftGracePeriod: [['memory.available=soon', 'x=1m'], /periods like|one of the signals/],
  evictionMinimumReclaim: [['nodefs.available<1Gi', 'nodefs=1Gi'], /amounts like|one of the sig/],
  evictionPressureTransitionPeriod: [['5', 'soon', ''], /a duration like 5m|non-empty text/],
  evictionMaxPodGracePeriod: [['-1', '3601'], /0 to 3600/],
  imagePullFallback: [['always'], /local, never/],
  imagePullsMax: [['0', 'all'], /1 to 64/],
  clusterDns: [['coredns', '10.0.0.1,none'], /node, none, or up to 3 IP addresses/],
  clusterDomain: [['a b', 'a..b', '.'], /a domain/],
  resolvConf: [['resolv.conf'], /absolute/],
  peerImages: [['all'], /on, off/],
  privateRegistry: [['registries.yaml'], /absolute/],
  registryConfig: [['config.json'], /absolute/],
  imageGcHighThresholdPercent: [['0', '101', 'most'], /1 to 100/],
  imageGcLowThresholdPercent: [['-1', '100'], /0 to 99/],
  imageMaximumGcAge: [['14', 'old'], /a duration like 5m/],
  deadContainerMaximumAge: [['-1s', 'old'], /a duration like 5m/],
  auditPolicyFile: [['policy.yaml'], /absolute path/],
  auditLogPath: [['audit.log'], /absolute path/],
  auditLogMaxage: [['-1', 'old'], /0 to 1000000/],
  auditLogMaxbackup: [['-1', 'all'], /0 to 1000000/],
  auditLogMaxsize: [['0', '100Mi'], /1 to 1000000/],
  auditWebhookConfigFile: [['hook.yaml'], /absolute path/],
  maxContainerRestartPeriodSeconds: [['0', '301', '1m'], /1 to 300/],
  podManifestPath: [['manifests'], /absolute path/],
  kubeletDir: [['kubelet'], /absolute path/],
  localDiscovery: [['always', 'on'], /fallback, off/],
  httpProxy: [['ftp://proxy.test'], /a URL such as/],
  httpsProxy: [['http://proxy.test:port'], /a URL such as/],
  noProxy: [['10.*', 'https://corp.test'], /a CIDR range/],
  logLevel: [['trace', 'INFO', 'silent'], /debug, info, warn, error/],
};

t.test(
  'config: every bad value is refused with the name it was given under and what is expected',
  async (t) => {
    t.strictSame(
      Object.keys(BAD).sort(),
      [...SETTING_KEYS].sort(),
      'every setting has bad values here',
    );
    for (const key of SETTING_KEYS) {
      const [values = [], expectation = /./] = BAD[key] ?? [];
      for (const value of values) {
        const shown = JSON.stringify(value);
        const end = definitionOf(key).isSecret ? '' : '.*, got ';
        const said = new RegExp(`expected .*(${expectation.source})${end}`);
        t.throws(
          () => resolveConfig({ ...NOTHING, flags: { [key]: value } }),
          refusal(new RegExp(`^${flagOf(key)}: ${said.source}`)),
          `${flagOf(key)} ${shown}`,
        );
        const file = { path: '/etc/skein.yaml', values: { [key]: value } };
        t.throws(
          () => resolveConfig({ ...NOTHING, file }),
          refusal(new RegExp(`^/etc/skein\\.yaml: ${key}: ${said.source}`)),
          `${key}: ${shown}`,
        );
        if (typeof value !== 'string' || value === '') continue;
        t.throws(
          () => resolveConfig({ ...NOTHING, environment: { [variableOf(key)]: value } }),
          refusal(new RegExp(`^${variableOf(key)}: ${said.source}`)),
          `${variableOf(key)}=${shown}`,
        );
      }
    }
  },
);

t.test('config: an overridden value is not validated', async (t) => {
  const file = { path: 'f', values: { apiPort: 'x' } };
  const { config } = resolveConfig({ flags: { apiPort: '7000' }, environment: {}, file });
  t.equal(config.apiPort, 7000);
});

t.test(
  'config: a node keeps the name under which it joined, whatever its machine is called',
  async (t) => {
    const settled = { nodeName: 'node2' };
    t.equal(resolveConfig({ ...NOTHING, settled }).config.nodeName, 'node2');
    const asked = resolveConfig({ flags: { nodeName: 'shop-17' }, environment: {}, settled });
    t.equal(
      asked.config.nodeName,
      'shop-17',
      'one that is asked for is refused later, with the reason',
    );
  },
);

t.test('config: contradictory settings are refused with both names', async (t) => {
  t.throws(
    () => resolveConfig({ ...NOTHING, flags: { apiPort: '7000', meshPort: '7000' } }),
    refusal(/--api-port and --mesh-port.*7000/),
  );
  t.throws(
    () => resolveConfig({ ...NOTHING, flags: { serviceCidr: '10.244.128.0/20' } }),
    refusal(/--cluster-cidr and --service-cidr: expected ranges that do not overlap/),
  );
  t.throws(
    () => resolveConfig({ ...NOTHING, flags: { imageGcLowThresholdPercent: '90' } }),
    refusal(/--image-gc-low-threshold-percent and --image-gc-high.*got 90 and 85/),
  );
});

t.test('config: a soft threshold without its grace period is refused', async (t) => {
  const flags = { evictionSoft: 'memory.available<1Gi', nodeName: 'n' };
  t.throws(
    () => resolveConfig({ ...NOTHING, flags }),
    refusal(/--eviction-soft-grace-period: expected a grace period .* of memory\.available/),
  );
  const evictionSoftGracePeriod = 'memory.available=1m';
  t.ok(resolveConfig({ ...NOTHING, flags: { ...flags, evictionSoftGracePeriod } }));
});

t.test('config: lists come as YAML or with commas', async (t) => {
  const list = ['/opt/bin', '/usr/lib/cni'];
  for (const cniBinDirs of [list, '/opt/bin,/usr/lib/cni', '/opt/bin, /usr/lib/cni']) {
    t.strictSame(resolveConfig({ ...NOTHING, flags: { cniBinDirs } }).config.cniBinDirs, list);
  }
});

t.test('config: peers are hosts, host:port or multiaddrs', async (t) => {
  const peers = 'node1.example,10.0.0.5,10.0.0.6:7000,/dns4/x.example/tcp/1,/ip4/10.0.0.7/tcp/2';
  t.strictSame(resolveConfig({ ...NOTHING, flags: { peers } }).config.peers, [
    '/dns4/node1.example/tcp/7946',
    '/ip4/10.0.0.5/tcp/7946',
    '/ip4/10.0.0.6/tcp/7000',
    '/dns4/x.example/tcp/1',
    '/ip4/10.0.0.7/tcp/2',
  ]);
  const named = '/ip4/10.0.0.7/tcp/2/p2p/12D3KooWQ2MCB951eKsKuur624HqCKJrRW7bqFrDthnzhKnHeJFv';
  t.strictSame(
    resolveConfig({ ...NOTHING, flags: { peers: named } }).config.peers,
    ['/ip4/10.0.0.7/tcp/2'],
    'who answers is found out by the key',
  );
});

t.test('config: the ranges have one family or both, and default to each other', async (t) => {
  const ranges = (flags: object) => {
    const { config } = resolveConfig({
      ...NOTHING,
      flags: { advertiseAddress: '10.0.0.1', ...flags },
    });
    return `${config.clusterCidr} ${config.serviceCidr}`;
  };
  t.equal(ranges({}), '10.244.0.0/16 10.96.0.0/16');
  t.equal(ranges({ advertiseAddress: 'fd09::1' }), 'fd00:10:244::/56 fd00:10:96::/112');
  t.equal(
    ranges({ clusterCidr: 'FD01:0::/48, 10.1.0.0/16' }),
    'fd01::/48,10.1.0.0/16 fd00:10:96::/112,10.96.0.0/16',
  );
  t.equal(ranges({ serviceCidr: ['fd02::/112'] }), 'fd00:10:244::/56 fd02::/112');
  const refused: [object, RegExp][] = [
    [{ clusterCidr: '10.1.0.0/16,10.2.0.0/16' }, /one of IPv4 and one of IPv6/],
    [{ clusterCidr: 'fd01::/64' }, /--cluster-cidr: .*\/32 to \/62/],
    [{ serviceCidr: 'fd01::/64' }, /--service-cidr: .*\/108 to \/120/],
    [{ clusterCidr: 'fd01::1/56' }, /first address/],
    [{ clusterCidr: 'fe80::/56' }, /unique local or global/],
    [{ clusterCidr: 'fd01::/56', serviceCidr: '10.96.0.0/16' }, /same address families/],
    [{ clusterCidr: 'fd01::/56', serviceCidr: 'fd01::/112' }, /do not overlap/],
  ];
  for (const [flags, message] of refused) t.throws(() => ranges(flags), refusal(message));
});
