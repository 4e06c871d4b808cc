import t from 'tap';
import { fieldErrorText } from '../../../src/resources/common/field-errors.ts';
import { validateClaimStatus } from '../../../src/resources/core/volumes/validation/persistent-volume-claim-changes.ts';
import type {
  CSIDriver,
  PersistentVolume,
  PersistentVolumeClaim,
} from '../../../src/resources/generated/kinds.ts';
import { admit, updateErrors, withAt } from '../support.ts';

function object(apiVersion: string, kind: string, rest: object) {
  return { apiVersion, kind, metadata: { name: 'x' }, ...rest };
}

const VOLUME = object('v1', 'PersistentVolume', {
  spec: {
    accessModes: ['ReadWriteOnce', 'ReadOnlyMany'],
    capacity: { storage: '5Gi' },
    hostPath: { path: '/data' },
    claimRef: { namespace: 'default', name: 'c' },
  },
});

const CLAIM = object('v1', 'PersistentVolumeClaim', {
  spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '5Gi' } } },
});

t.test('volume: has one source, which is immutable', async (t) => {
  const made = admit(VOLUME);
  t.same(made.errors, []);
  t.match(made.object as PersistentVolume, {
    spec: { persistentVolumeReclaimPolicy: 'Retain', volumeMode: 'Filesystem' },
    status: { phase: 'Pending' },
  });
  t.same(made.kind.cells(made.object, 0), [
    ...['x', '5Gi', 'RWO,ROX', 'Retain', 'Pending', 'default/c', '', '<unset>', ''],
    ...['<unknown>', 'Filesystem'],
  ]);
  t.same(admit(object('v1', 'PersistentVolume', { spec: {} })).errors, [
    'spec.accessModes: Required value',
    'spec.capacity: Required value',
    'spec.capacity: Unsupported value: null: supported values: "storage"',
    'spec: Required value: must specify a volume type',
  ]);
  t.same(admit(withAt(VOLUME, 'spec.nfs', { server: 'a', path: '/' })).errors, [
    'spec.nfs: Forbidden: may not specify more than 1 volume type',
  ]);
  t.same(updateErrors(made.kind, withAt(made.object, 'spec.hostPath.path', '/b'), made.object), [
    'spec.persistentvolumesource: Forbidden: spec.persistentvolumesource is immutable after creation',
  ]);
});

t.test('claim: volumeName is set once, and a bound claim may be expanded', async (t) => {
  const made = admit(CLAIM);
  t.same(made.errors, []);
  t.same(admit(withAt(CLAIM, 'spec.resources', undefined)).errors, [
    'spec.resources[storage]: Required value',
  ]);
  const grown = withAt(made.object, 'spec.resources.requests.storage', '6Gi');
  const why =
    'spec: Forbidden: spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims';
  t.same(updateErrors(made.kind, structuredClone(grown), made.object), [why]);
  const bound = withAt(withAt(made.object, 'spec.volumeName', 'v'), 'status', {
    phase: 'Bound',
    accessModes: ['ReadWriteOnce'],
    capacity: { storage: '5Gi' },
  });
  t.same(updateErrors(made.kind, structuredClone(bound), made.object), [], 'the volume is given');
  t.same(updateErrors(made.kind, withAt(bound, 'spec.volumeName', 'w'), bound), [why]);
  t.same(
    updateErrors(made.kind, withAt(bound, 'spec.resources.requests.storage', '6Gi'), bound),
    [],
  );
  t.same(updateErrors(made.kind, withAt(bound, 'spec.resources.requests.storage', '1Gi'), bound), [
    'spec.resources.requests.storage: Forbidden: field can not be less than status.capacity',
  ]);
  t.same(made.kind.cells(bound, 0).slice(1, 5), ['Bound', 'v', '5Gi', 'RWO']);
});

t.test('claim: dataSource and dataSourceRef are kept equal', async (t) => {
  const dataSource = { kind: 'PersistentVolumeClaim', name: 'old' };
  const made = admit(withAt(CLAIM, 'spec.dataSource', dataSource)).object as PersistentVolumeClaim;
  t.same(made.spec.dataSourceRef, dataSource);
  const secret = { kind: 'Secret', name: 'a' };
  const other = admit(withAt(CLAIM, 'spec.dataSource', secret)).object as PersistentVolumeClaim;
  t.notOk('dataSource' in other.spec, 'the older field overlooks what it does not know');
  t.same(admit(withAt(CLAIM, 'spec.dataSourceRef', secret)).errors, [
    'spec.dataSource: Invalid value: "Secret": must be \'PersistentVolumeClaim\' when referencing the default apiGroup',
    'spec.dataSourceRef: Invalid value: "Secret": must be \'PersistentVolumeClaim\' when referencing the default apiGroup',
  ]);
});

t.test('claim: allocatedResourceStatuses are validated', async (t) => {
  const status = {
    capacity: { storage: '-1' },
    allocatedResources: { 'example.com/a': '1', cpu: '1' },
    allocatedResourceStatuses: { storage: 'Soon' },
  };
  const old = admit(CLAIM).object as PersistentVolumeClaim;
  const errors = validateClaimStatus({ ...old, status });
  t.same(errors.map(fieldErrorText), [
    'status.capacity[storage]: Invalid value: -1: must be a valid resource quantity',
    'status.allocatedResourceStatuses: Unsupported value: "storage": supported values: "ControllerResizeInProgress", "ControllerResizeInfeasible", "NodeResizeInProgress", "NodeResizeInfeasible", "NodeResizePending"',
    'status.allocatedResources: Unsupported value: "cpu": supported values: "storage"',
  ]);
});

t.test('volume: nodeAffinity is immutable, except for renamed labels', async (t) => {
  const nodes = (key: string) => ({
    required: {
      nodeSelectorTerms: [{ matchExpressions: [{ key, operator: 'In', values: ['a'] }] }],
    },
  });
  const made = admit(
    withAt(VOLUME, 'spec.nodeAffinity', nodes('failure-domain.beta.kubernetes.io/zone')),
  );
  const change = (key: string) =>
    updateErrors(made.kind, withAt(made.object, 'spec.nodeAffinity', nodes(key)), made.object);
  t.same(change('topology.kubernetes.io/zone'), []);
  t.match(change('zone'), [/field is immutable, except for updating from beta label to GA$/]);
  const odd = admit(withAt(VOLUME, 'spec.nodeAffinity', nodes('constructor'))).object;
  const moved = withAt(odd, 'spec.nodeAffinity', nodes('zone'));
  t.match(updateErrors(made.kind, moved, odd), [/field is immutable/], 'a key of Object.prototype');
});

t.test('storage class: most fields are immutable', async (t) => {
  const made = admit(object('storage.k8s.io/v1beta1', 'StorageClass', { provisioner: 'a.b/c' }));
  t.same(made.errors, []);
  const metadata = {
    name: 'x',
    annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' },
  };
  t.same(made.kind.cells({ ...made.object, metadata }, 0).slice(0, 5), [
    ...['x (default)', 'a.b/c', 'Delete', 'Immediate', false],
  ]);
  t.same(updateErrors(made.kind, withAt(made.object, 'provisioner', 'd'), made.object), [
    'provisioner: Forbidden: updates to provisioner are forbidden.',
  ]);
  t.same(updateErrors(made.kind, withAt(made.object, 'reclaimPolicy', 'Retain'), made.object), [
    'reclaimPolicy: Forbidden: updates to reclaimPolicy are forbidden.',
  ]);
  t.same(admit(object('storage.k8s.io/v1', 'VolumeAttributesClass', { driverName: 'a' })).errors, [
    'parameters: Required value: must contain at least one key/value pair',
  ]);
});

t.test('csi: drivers, nodes and attachments have immutable fields', async (t) => {
  const driver = admit(object('storage.k8s.io/v1', 'CSIDriver', { spec: {} }));
  t.same(driver.errors, []);
  t.same((driver.object as CSIDriver).spec, {
    attachRequired: true,
    podInfoOnMount: false,
    storageCapacity: false,
    fsGroupPolicy: 'ReadWriteOnceWithFSType',
    volumeLifecycleModes: ['Persistent'],
    requiresRepublish: false,
    seLinuxMount: false,
  });
  const drivers = [{ name: 'a.b', nodeID: 'n', topologyKeys: ['zone'] }];
  const node = admit(object('storage.k8s.io/v1', 'CSINode', { spec: { drivers } }));
  t.same(node.errors, []);
  const changed = withAt(node.object, 'spec.drivers.0.nodeID', 'm');
  t.match(updateErrors(node.kind, changed, node.object), [
    /^spec.drivers: Invalid value: .*: field is immutable$/,
  ]);
  const spec = { attacher: 'a.b', nodeName: 'n', source: {} };
  t.same(admit(object('storage.k8s.io/v1', 'VolumeAttachment', { spec })).errors, [
    'spec.source: Required value: must specify exactly one of inlineVolumeSpec and persistentVolumeName',
  ]);
});

t.test('volume attachment: may have an inline volume of a CSI driver', async (t) => {
  const attach = (inlineVolumeSpec: object) =>
    admit(
      object('storage.k8s.io/v1', 'VolumeAttachment', {
        spec: { attacher: 'a', nodeName: 'n', source: { inlineVolumeSpec } },
      }),
    ).errors;
  const csi = { driver: 'a', volumeHandle: 'b' };
  const accessModes = ['ReadWriteOnce'];
  const at = 'spec.source.inlineVolumeSpec';
  t.same(attach({ csi, accessModes, volumeMode: 'Filesystem' }), []);
  t.same(attach({ csi, accessModes, capacity: { storage: '1' }, volumeMode: 'Block' }), [
    `${at}.capacity: Forbidden: may not be specified in the context of inline volumes`,
    `${at}.volumeMode: Forbidden: may not specify volumeMode other than Filesystem in the context of inline volumes`,
  ]);
  t.same(attach({ hostPath: { path: '/a' }, accessModes }), [
    `${at}.csi: Required value: has to be specified in the context of inline volumes`,
  ]);
});

t.test('volume: controllerExpandSecretRef may be set later, once', async (t) => {
  const spec = {
    accessModes: ['ReadWriteOnce'],
    capacity: { storage: '5Gi' },
    csi: { driver: 'a', volumeHandle: 'b' },
  };
  const made = admit(withAt(VOLUME, 'spec', spec));
  const withSecret = (name: string) =>
    withAt(made.object, 'spec.csi.controllerExpandSecretRef', { name, namespace: 'x' });
  t.same(updateErrors(made.kind, withSecret('s'), made.object), []);
  t.match(updateErrors(made.kind, withSecret('other'), withSecret('s')), [/is immutable/]);
});
