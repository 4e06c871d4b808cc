/**
 * Maps source folders to the test files that run their code in another process. Those tests do not
 * import the code, so the import graph cannot find them.
 */

const labs = (...names: string[]): string[] => names.map((name) => `e2e/${name}`);

const EVERY_LAB = ['e2e/', 'test/machine/'];
const FAULTS = labs('failover', 'replication', 'durability', 'disk', 'chaos', 'autonomy');
const STORED = labs('data-directory', 'keys', 'upgrade', 'two-machines');
const MEMBERS = labs('membership', 'mesh', 'nat-mesh', 'workers', 'witness', 'rolled-back-disks');
const SPLITS = labs('edge-site', 'relayed-split');
const CLIENTS = [
  ...labs('api', 'kubectl', 'applications', 'ecosystem', 'charts', 'clients'),
  ...labs('patroni', 'programs'),
];
const PODS = [...labs('conformance-node', 'kubelet', 'soak', 'autonomy'), 'test/machine/'];
const SERVICES = labs('network', 'conformance-cluster', 'dual-stack', 'ipv6-only');
const REPLICATED = [...labs('replicated-volumes', 'upgrade-last'), 'test/machine/volumes'];
const VOLUMES = [...labs('conformance-storage', 'applications', 'ecosystem'), ...REPLICATED];
const INSTALLED = [...labs('debian-package', 'npm-package', 'release', 'upgrade'), 'test/machine/'];
const COMMANDS = [...labs('node', 'site', 'remote-commands'), 'test/cli/'];

/**
 * Each key is a prefix of source paths. Its value lists substrings of the paths of the test files
 * that a change there can affect. The last matching entry wins, so a folder must be listed before
 * its subfolders.
 */
export const FOLDERS: Readonly<Record<string, readonly string[]>> = {
  'package.json': ['test/'],
  'package-lock.json': ['test/'],
  'raft/': [...FAULTS, ...MEMBERS, 'test/sim/'],

  'src/actors/': labs('failover', 'autonomy', 'chaos'),
  'src/api/': [...CLIENTS, ...labs('conformance-cluster', 'console', 'replication')],
  'src/api/streams/': labs('kubectl', 'conformance-node', 'console'),
  'src/faults/': [...labs('chaos-', 'lab', 'disk', 'mixed-runtimes'), 'test/machine/'],
  'src/lab/chaos/': labs('chaos', 'disk', 'durability'),
  'src/cli/': [...COMMANDS, ...STORED, ...INSTALLED, ...labs('lab', 'membership')],
  'src/client/': [...CLIENTS, ...labs('failover', 'autonomy', 'chaos')],
  'src/consensus/': [...FAULTS, ...STORED, ...MEMBERS, 'test/sim/'],
  'src/console/': [...labs('console'), 'test/console/'],
  'src/contracts/': EVERY_LAB,
  'src/control/': [...COMMANDS, ...STORED],
  'src/data-directory/': [...STORED, ...COMMANDS, ...labs('disk')],
  'src/diagnostics/': labs('console'),
  'src/diagnostics/traffic/': labs('traffic', 'reference-site-told'),
  'src/diagnostics/why/': labs('applications', 'console'),
  'src/diagnostics/why/network/probed/': labs('traffic'),
  'src/health/': labs('half-broken', 'disk'),
  'src/lab/hollow/': labs('hollow'),
  'src/host/': [...EVERY_LAB, 'test/cli/'],
  'src/host/doctor/': [...COMMANDS, ...INSTALLED, ...labs('runtimes')],
  'src/lab/': EVERY_LAB,
  'src/lib/': EVERY_LAB,
  'src/lib/outbound/': labs('reference-site-company', 'alerts', 'git', 'tls-certificates'),
  'src/membership/': [...MEMBERS, ...labs('failover', 'dual-stack')],
  'src/membership/joining/': [...MEMBERS, ...STORED, ...COMMANDS],
  'src/membership/split/': SPLITS,
  'src/mesh/': [...MEMBERS, ...labs('failover', 'replication', 'upgrade', 'ipv6-only')],
  'src/mesh/fleet/': labs('fleet-link', 'fleet-images', 'fleet-services'),
  'src/node/': [...EVERY_LAB, 'test/cli/'],
  'src/recovery/snapshots/': labs('housekeeping'),
  'src/recovery/': [...STORED, 'test/cli/'],
  'src/resources/': [...CLIENTS, ...labs('upgrade')],
  'src/resources/storage/replicated/': REPLICATED,
  'src/rotation/': [...STORED, 'test/cli/'],
  'src/sandbox/': ['test/sandbox/'],
  'src/encryption/': [...STORED, 'test/cli/'],
  'src/settings/': [...EVERY_LAB, 'test/cli/'],
  'src/store/': [...FAULTS, ...STORED, ...labs('api'), 'test/sim/'],
  'src/witness/': [...labs('witness', 'rolled-back-disks'), ...SPLITS, ...INSTALLED],
  'src/workers/': labs('workers', 'roles', 'upgrade-last'),

  'agents/common/': EVERY_LAB,
  'agents/common/routing/': labs('ingress'),
  'agents/common/routing/issuance/': labs('tls-certificates'),

  'agents/cluster/': [...CLIENTS, ...labs('conformance-cluster', 'failover', 'chaos')],
  'agents/cluster/attach-detach/': VOLUMES,
  'agents/cluster/endpoint': SERVICES,
  'agents/cluster/gateway-definitions/': labs('ingress', 'ecosystem', 'charts'),
  'agents/cluster/ingress/': labs('ingress'),
  'agents/cluster/load-balancer/': labs('network', 'ingress', 'site'),
  'agents/cluster/node-lifecycle/': labs(
    'half-broken',
    'failover',
    'autonomy',
    'conformance-node',
    'chaos',
  ),
  'agents/cluster/persistent-volumes/': VOLUMES,
  'agents/cluster/spare-images/': labs('mesh'),

  'agents/node/': EVERY_LAB,
  'agents/node/announcer/': [
    ...labs('network', 'ingress-continuity', 'site', 'dual-stack'),
    ...SPLITS,
  ],
  'agents/node/image-folder/': labs('housekeeping'),
  'agents/node/common/': [...SERVICES, ...labs('ingress')],
  'agents/node/common/disk-script.ts': VOLUMES,
  'agents/node/dns/': SERVICES,
  'agents/node/ingress/': labs('ingress'),
  'agents/common/manifests/': labs(
    'fleet-bundles',
    'site',
    'unattended',
    'upgrade-deployments',
    'import-from',
  ),
  'agents/node/manifests/': labs('site', 'unattended', 'upgrade-deployments'),
  'agents/node/network/': [
    ...SERVICES,
    ...labs('encryption', 'nat', 'nat-sites', 'docker-rules', 'mesh', 'soak'),
  ],
  'agents/node/pods/': [
    ...PODS,
    ...VOLUMES,
    ...labs('kubectl', 'failover', 'upgrade', 'runtimes', 'mixed-runtimes'),
  ],
  'agents/node/pods/containers/log-links.ts': labs('log-shipping', 'soak', 'charts'),
  'agents/node/pods/images/': [...PODS, ...labs('image-stores', 'mesh', 'mixed-runtimes')],
  'agents/node/pods/volumes/': [...VOLUMES, ...labs('soak')],
  'agents/node/policy/': labs('network', 'dual-stack', 'ipv6-only'),
  'agents/node/proxy/': [...SERVICES, ...labs('docker-rules', 'mesh')],
  'agents/node/volumes/': VOLUMES,

  'src/extension/': [...EVERY_LAB, 'test/cli/'],
  'src/extension/feature.ts': [...EVERY_LAB, ...labs('core-alone', 'extending')],
  'src/features/': [...EVERY_LAB, 'test/cli/'],
  'src/features/alerts/': labs('alerts'),
  'src/features/backups/': labs('scheduled-backups', 'restore', 'unattended', 'upgrade-last'),
  'src/features/certificates/': labs('tls-certificates'),
  'src/features/chaos/': [...labs('chaos-', 'disruption'), 'test/features/chaos/'],
  'src/features/chaos/faults/': [
    ...labs('chaos-', 'mixed-runtimes'),
    'test/features/chaos/',
    'test/machine/',
  ],
  'src/features/charts/': labs('chart-folder', 'unattended', 'upgrade-deployments'),
  'src/features/fleet/': [
    ...labs(
      'fleet-access',
      'fleet-bundles',
      'fleet-folders',
      'fleet-images',
      'fleet-link',
      'fleet-rollouts',
      'fleet-services',
      'fleet-sites',
      'fleet-start',
      'fleet-status',
      'fleet-upgrade',
      'upgrade-deployments',
      'upgrade-last',
    ),
    'test/features/fleet/',
  ],
  'src/features/import/': [...labs('import'), 'test/features/import/'],
  'src/features/logs/': labs('kept-logs'),
  'src/features/git/': [...labs('git', 'upgrade-deployments', 'import-from'), 'test/features/git/'],
  'src/features/maintenance/': [
    ...labs('rollout', 'housekeeping', 'debian-package', 'upgrade', 'fleet-upgrade', 'disruption'),
    ...labs('release', 'rpm-guard'),
    'test/features/maintenance/',
    'test/machine/unattended',
  ],
  'src/features/maintenance/packages/': [
    ...INSTALLED,
    ...labs('rollout', 'fleet-upgrade', 'rpm-guard', 'unattended'),
    'test/features/maintenance/',
  ],
  'src/features/support/': labs('support-bundle'),
  'src/features/volumes/': [...VOLUMES, 'test/features/volumes/'],

  'scripts/lib/package/': INSTALLED,
  'scripts/package': INSTALLED,
  'scripts/main/package.ts': INSTALLED,
  'scripts/packaging/': [...INSTALLED, ...labs('rollout-last')],
  'scripts/lib/release/': labs('release'),
  'scripts/release': labs('release'),
  'scripts/main/release.ts': labs('release'),
  'scripts/up': [...labs('lab-workstation'), 'test/machine/workstation'],
  'scripts/main/up.ts': [...labs('lab-workstation'), 'test/machine/workstation'],
  'scripts/skein': [...COMMANDS, ...INSTALLED],
  'docs/dev/extending.md': labs('extending'),
  'docs/operate/log-shipping.md': labs('log-shipping'),
  'docs/reference/roles.md': labs('roles'),
  'docs/start/cloud-init.md': labs('release'),
  'docs/start/reference-site/': labs('reference-site'),
  'test/fixtures/': [...CLIENTS, ...STORED],
};
