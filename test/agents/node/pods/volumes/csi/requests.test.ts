import t from 'tap';
import { Code, GrpcError } from '../../../../../../agents/node/pods/plugins/grpc-error.ts';
import { isFinalError } from '../../../../../../agents/node/pods/volumes/csi/drivers.ts';
import { decideExpansion } from '../../../../../../agents/node/pods/volumes/csi/expansion.ts';
import {
  capabilityOf,
  fsGroupOf,
  mountOf,
  whyUnsupported,
} from '../../../../../../agents/node/pods/volumes/csi/requests.ts';
import { claim, volume } from '../../../../cluster/persistent-volumes/objects.ts';

const pod = {
  metadata: { name: 'p', namespace: 'ns', uid: 'u' },
  spec: { containers: [], securityContext: { fsGroup: 7 } },
};
const able = (...all: string[]) => ({ can: (one: string) => all.includes(one) });
const object = (spec: object) => ({ metadata: { name: 'd' }, spec });

function mount(accessMode: string, source: object = {}, volumeMode = 'Filesystem') {
  const csi = { driver: 'd', volumeHandle: '../handle', ...source };
  const persistent = volume('pv', {
    accessModes: [accessMode],
    csi,
    volumeMode,
    mountOptions: ['hard'],
  });
  return mountOf({ pod, persistent, readOnly: false }, '/k');
}

t.test("csi: paths are the kubelet's, and a volume handle is no part of them", async (t) => {
  t.match(mount('ReadWriteOnce'), {
    stagingPath: /^\/k\/plugins\/kubernetes.io\/csi\/d\/[0-9a-f]{64}\/globalmount$/,
    targetPath: '/k/pods/u/volumes/kubernetes.io~csi/pv/mount',
  });
  t.equal(
    mount('ReadWriteOnce', {}, 'Block').targetPath,
    '/k/plugins/kubernetes.io/csi/volumeDevices/publish/pv/u',
  );
});

t.test("csi: access mode and mount group depend on the driver's capabilities", async (t) => {
  const modes = (driver = able()) =>
    ['ReadWriteOnce', 'ReadWriteOncePod', 'ReadOnlyMany', 'ReadWriteMany'].map(
      (mode) => capabilityOf(mount(mode), driver).accessMode?.mode,
    );
  t.same(modes(), [1, 1, 3, 5]);
  t.same(modes(able('SINGLE_NODE_MULTI_WRITER')), [7, 6, 3, 5]);
  const disk = mount('ReadWriteOnce', { fsType: 'xfs' });
  t.same(capabilityOf(disk, able('VOLUME_MOUNT_GROUP')).accessType?.value, {
    fsType: 'xfs',
    mountFlags: ['hard'],
    volumeMountGroup: '7',
  });
  t.notOk(fsGroupOf(disk, undefined, able('VOLUME_MOUNT_GROUP')));
});

t.test('csi: fsGroupPolicy', async (t) => {
  const typed = { fsType: 'ext4' };
  const mounts = [
    mount('ReadWriteOnce', typed),
    mount('ReadWriteOnce'),
    mount('ReadWriteMany', typed),
    mount('ReadWriteOnce', { ...typed, readOnly: true }),
  ];
  const groups = (fsGroupPolicy: string) =>
    mounts.map((one) => fsGroupOf(one, object({ fsGroupPolicy }), able())?.gid ?? '-').join('');
  t.same(['ReadWriteOnceWithFSType', 'File', 'None'].map(groups), ['7---', '777-', '----']);
});

t.test('csi: an inline volume needs the lifecycle mode Ephemeral', async (t) => {
  const inline = mountOf(
    { pod, inline: { name: 'v', csi: { driver: 'd' } }, readOnly: false },
    '/k',
  );
  t.match(whyUnsupported(inline, undefined), 'no CSIDriver object');
  t.match(
    whyUnsupported(inline, object({ volumeLifecycleModes: ['Persistent'] })),
    'only supports',
  );
  t.notOk(whyUnsupported(mount('ReadWriteOnce'), undefined));
});

t.test(
  'csi: a node expands after the resizer, and after another node for ReadWriteMany',
  async (t) => {
    const sizes = { volume: '2Gi', mounted: '1Gi' };
    const small = claim('c', { capacity: '1Gi' });
    const conditions = [{ type: 'FileSystemResizePending', status: 'True' }];
    const shared = { capacity: '2Gi', accessModes: ['ReadWriteMany'] };
    const annotations = { 'volume.kubernetes.io/node-expansion-not-required': 'true' };
    t.equal(decideExpansion(small, sizes), undefined);
    t.equal(
      decideExpansion({ ...small, status: { ...small.status, conditions } }, sizes),
      'finish',
    );
    t.equal(decideExpansion(claim('c', shared), sizes), 'follow');
    t.equal(decideExpansion(claim('c', { ...shared, annotations }), sizes), undefined);
    t.equal(decideExpansion(claim('c', shared), { ...sizes, mounted: '2Gi' }), undefined);
  },
);

t.test("csi: an error is final only if it is the driver's own verdict", async (t) => {
  const sent = (code: Code) => new GrpcError(code, '', { isFromServer: true });
  const errors = [sent(Code.Internal), sent(Code.Aborted), new GrpcError(Code.Internal, 'EPIPE')];
  t.same(errors.map(isFinalError), [true, false, false]);
});
