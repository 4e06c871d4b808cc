import t from 'tap';
import { admit, MINIMAL_POD, withAt } from '../support.ts';

/** Validation errors of a volume. */
function errorsOf(source: object): readonly string[] {
  return admit(withAt(MINIMAL_POD, 'spec.volumes', [{ name: 'a', ...source }])).errors.map(
    (error) => error.replaceAll('spec.volumes[0].', ''),
  );
}

/** A volume after defaulting. */
function stored(source: object): object {
  const { object } = admit(withAt(MINIMAL_POD, 'spec.volumes', [{ name: 'a', ...source }]));
  return (object as unknown as { spec: { volumes: object[] } }).spec.volumes[0] ?? {};
}

t.test('volumes: an incomplete source is refused', async (t) => {
  const iqn = 'iqn.2001-04.com.example:disk';
  const disk = { targetPortal: 'a', iqn, lun: 0 };
  const azure = { diskName: 'a', diskURI: 'https://a' };
  const rows: [source: object, errors: string[]][] = [
    [{ iscsi: disk }, []],
    [
      { iscsi: { ...disk, iqn: 'iqn.x' } },
      ['iscsi.iqn: Invalid value: "iqn.x": must be valid format'],
    ],
    [{ iscsi: { ...disk, chapAuthSession: true } }, ['iscsi.secretRef: Required value']],
    [
      { fc: { targetWWNs: ['a'], lun: 256 } },
      ['fc.lun: Invalid value: 256: must be between 0 and 255, inclusive'],
    ],
    [
      { flocker: { datasetName: 'a/b' } },
      ['flocker.datasetName: Invalid value: "a/b": must not contain \'/\''],
    ],
    [{ quobyte: { registry: 'a:1,[::1]:2', volume: 'v' } }, []],
    [
      { quobyte: { registry: 'a:1,b', volume: 'v' } },
      [
        'quobyte.registry: Invalid value: "a:1,b": must be a host:port pair or multiple pairs separated by commas',
      ],
    ],
    [
      { flexVolume: { driver: 'a', options: { 'a.K8s.io/b': 'c', 'xk8s.io/a': 'b' } } },
      [
        'flexVolume.options[a.K8s.io/b]: Invalid value: "a.K8s.io/b": kubernetes.io and k8s.io namespaces are reserved',
      ],
    ],
    [{ azureDisk: azure }, []],
    [
      { azureDisk: { ...azure, kind: 'Managed' } },
      [
        'azureDisk.diskURI: Unsupported value: "https://a": supported values: "/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}"',
      ],
    ],
    [
      { hostPath: {}, emptyDir: {}, secret: {} },
      [
        'hostPath: Forbidden: may not specify more than 1 volume type',
        'secret: Forbidden: may not specify more than 1 volume type',
      ],
    ],
  ];
  for (const [source, errors] of rows) t.same(errorsOf(source), errors, JSON.stringify(source));
});

t.test('volumes: file names reserved for the node are refused', async (t) => {
  const named = (path: string) =>
    errorsOf({ configMap: { name: 'a', items: [{ key: 'k', path }] } });
  t.same(named('a/..b'), []);
  t.same(named('..a'), [
    'configMap.items[0].path: Invalid value: "..a": must not start with \'..\'',
  ]);
});

t.test('volumes: projected sources cannot have the same path', async (t) => {
  const items = [{ key: 'a', path: 'x' }];
  const field = { path: 'x', fieldRef: { fieldPath: 'metadata.name' } };
  const sources = [
    { secret: { name: 'a', items } },
    { configMap: { name: 'b', items } },
    { downwardAPI: { items: [field] } },
  ];
  t.same(errorsOf({ projected: { sources } }), [
    'projected: Invalid value: "b": conflicting duplicate paths',
    'projected: Invalid value: "x": conflicting duplicate paths',
  ]);
});

t.test('volumes: a claim template cannot have a name', async (t) => {
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const withMetadata = (metadata: object) =>
    errorsOf({ ephemeral: { volumeClaimTemplate: { metadata, spec } } });
  t.same(withMetadata({ labels: { a: 'b' } }), []);
  t.same(withMetadata({ name: 'a' }), [
    'ephemeral.volumeClaimTemplate.metadata.name: Forbidden: cannot be set',
  ]);
  const volumes = [{ name: 'a', ephemeral: { volumeClaimTemplate: { spec } } }];
  const pod = withAt(
    withAt(MINIMAL_POD, 'spec.volumes', volumes),
    'metadata.name',
    'b'.repeat(252),
  );
  t.match(admit(pod).errors, [/^spec\.volumes\[0\]\.name: .*must be no more than 253 characters$/]);
});

t.test('volumes: sources get their defaults', async (t) => {
  t.match(stored({ rbd: { monitors: ['a'], image: 'b' } }), {
    rbd: { pool: 'rbd', user: 'admin', keyring: '/etc/ceph/keyring' },
  });
  t.match(stored({ azureDisk: { diskName: 'a', diskURI: 'https://a' } }), {
    azureDisk: { cachingMode: 'ReadWrite', fsType: 'ext4', readOnly: false, kind: 'Shared' },
  });
});
