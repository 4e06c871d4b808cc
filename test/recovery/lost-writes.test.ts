import { readFile, stat } from 'node:fs/promises';
import t from 'tap';
import { parseAllDocuments } from 'yaml';
import { decideVolume } from '../../agents/cluster/persistent-volumes/volumes.ts';
import { ROLE_LABEL } from '../../agents/common/node-role.ts';
import { describeKeptWrites, manifestsOf } from '../../src/cli/describe-lost-writes.ts';
import { Keyring } from '../../src/encryption/keyring.ts';
import { atOnce } from '../../src/lib/event-loop/time-budget.ts';
import { putRecord } from '../../src/membership/members.ts';
import { REVISION_JUMP } from '../../src/recovery/group-files.ts';
import { commonRevision, findLostWrites } from '../../src/recovery/returning/lost-writes.ts';
import {
  type KeptWrite,
  readLostWrites,
  writeLostWrites,
} from '../../src/recovery/returning/lost-writes-file.ts';
import { REPLICATED_DRIVER } from '../../src/resources/storage/replicated/replicated-volume.ts';
import { StoreState } from '../../src/store/state.ts';
import type { Operation, Revision } from '../../src/store/types.ts';
import { claim, referenceTo, volume } from '../agents/cluster/persistent-volumes/objects.ts';
import { nodeFiles } from '../support/data-dir.ts';

const MAPS = '/core/configmaps/default/';
const map = (name: string, value: string) =>
  putRecord(`${MAPS}${name}`, { kind: 'ConfigMap', metadata: { name }, data: { value } });
const remove = (name: string): Operation => ({ op: 'delete', key: `${MAPS}${name}` });

type History = Partial<Record<'both' | 'received' | 'former' | 'current', Operation[]>>;

/** `received`: writes that reached only the survivor before its recovery. */
function lostAfter({ both = [], received = [], ...alone }: History) {
  const [former, current] = [new StoreState(), new StoreState()];
  for (const operation of [...both, ...(alone.former ?? [])]) former.mirror([operation]);
  for (const operation of [...both, ...received]) current.mirror([operation]);
  const fork = { revision: current.revision() };
  const common = alone.former ? both.length : fork.revision;
  current.skipTo((fork.revision + REVISION_JUMP) as Revision);
  for (const operation of alone.current ?? []) current.mirror([operation]);
  return atOnce(findLostWrites({ former, current }, { common, fork }));
}

const summary = (history: History): string[] =>
  lostAfter(history).map(
    ({ key, change, inCluster, routine }) =>
      `${key.split('/').at(-1)} ${change} ${inCluster}${routine ? ' routine' : ''}`,
  );

t.test('lost writes: those of the former member are found, and none of the survivor', async (t) => {
  const both = ['same', 'edited', 'deleted', 'contested', 'theirs', 'gone'].map((n) => map(n, '0'));
  const former = [map('new', 'b'), map('edited', 'b'), remove('deleted'), map('contested', 'b')];
  const current = [map('contested', 'a'), map('theirs', 'a'), map('later', 'a'), remove('gone')];
  t.strictSame(
    summary({ both, former: [...former, map('brief', 'b'), remove('brief')], current }),
    [
      'contested changed changed',
      'edited changed unchanged',
      'new created absent',
      'deleted deleted unchanged',
    ],
  );
});

t.test('lost writes: a member that was behind has none', async (t) => {
  const received = [map('a', '1'), map('c', '1'), remove('b')];
  t.strictSame(summary({ both: [map('a', '0'), map('b', '0')], received }), []);
});

t.test('lost writes: a write is found whose revision the survivor has for another', async (t) => {
  const history = {
    both: [map('a', '0')],
    received: [map('a', 'sent')],
    former: [map('a', 'new')],
  };
  t.strictSame(summary(history), ['a changed unchanged']);
});

t.test(
  'lost writes: the fork is the commit index unless the logs are known to match',
  async (t) => {
    const fork = { clusterId: 'c', index: 10, term: 2, revision: 8, committedRevision: 6 };
    const of = (...log: [number, number][]) =>
      commonRevision(
        fork,
        log.map(([index, term]) => ({ index, term })),
      );
    t.equal(of([5, 2]), 8, 'behind');
    t.equal(of([900, 2]), 8, 'ahead, with the fork compacted');
    t.equal(of([9, 2], [10, 2], [11, 3]), 8, 'started again after it');
    t.equal(of([9, 2], [10, 3]), 6, 'lost the entry that it had sent');
    t.equal(of([900, 3]), 6, 'cannot tell');
  },
);

t.test('lost writes: what the cluster writes by itself is routine', async (t) => {
  const deployment = (replicas: number, ready: number) =>
    putRecord('/apps/deployments/default/web', { spec: { replicas }, status: { ready } });
  const node = (key: string, annotations = {}) =>
    putRecord('/core/nodes//node1', {
      kind: 'Node',
      metadata: { annotations },
      spec: { taints: key ? [{ key }] : [] },
    });
  const ofVolumes = { 'copies.volumes.skein.io/pvc-1': 'uid', 'volumes.skein.io/local': '{}' };
  const both = [deployment(2, 2), node('')];
  const pod = (name: string, ownerReferences: object[]) =>
    putRecord(`/core/pods/default/${name}`, { metadata: { ownerReferences } });
  const routine = [
    ...[deployment(2, 1), node('node.kubernetes.io/unreachable', ofVolumes)],
    ...[pod('owned', [{ controller: true }]), putRecord('/core/events/default/e', {})],
    putRecord('/skein/members//peer', { start: 2 }),
  ];
  const asked = [
    deployment(3, 2),
    node('gpu'),
    pod('bare', []),
    putRecord('/skein/api//names', {}),
  ];
  for (const [former, isRoutine] of [
    [routine, true],
    [asked, false],
  ] as const) {
    t.strictSame(
      lostAfter({ both, former }).map(({ routine }) => routine),
      former.map(() => isRoutine),
    );
  }
});

t.test(
  'lost writes: a Node that is registered again lacks only what people have set',
  async (t) => {
    const KEY = '/core/nodes//node2';
    const ofAgent = { 'kubernetes.io/hostname': 'node2', 'beta.kubernetes.io/os': 'linux' };
    const attachment = { 'volumes.kubernetes.io/controller-managed-attach-detach': 'true' };
    const node = (podCIDR: string, { labels = {}, annotations = {}, spec = {} } = {}) =>
      putRecord(KEY, {
        kind: 'Node',
        metadata: {
          labels: { ...ofAgent, [ROLE_LABEL]: 'replica', ...labels },
          annotations: { ...attachment, 'csi.volume.kubernetes.io/nodeid': '{}', ...annotations },
        },
        spec: { podCIDR, podCIDRs: [podCIDR], ...spec },
      });
    const removal: Operation = { op: 'delete', key: KEY };
    const registration = putRecord(KEY, {
      kind: 'Node',
      metadata: { labels: ofAgent, annotations: attachment },
    });
    const both = [node('10.244.1.0/24')];
    for (const [stage, current] of Object.entries({
      'without a pod range and a role': [removal, registration],
      'with another pod range': [removal, node('10.244.2.0/24')],
    })) {
      const routineAfter = (change: Parameters<typeof node>[1]) =>
        lostAfter({ both, former: [node('10.244.1.0/24', change)], current }).map(
          ({ routine }) => routine,
        );
      t.strictSame(routineAfter({ annotations: { 'skein.io/stopped-at': 'noon' } }), [true], stage);
      for (const change of [
        { labels: { 'topology.kubernetes.io/zone': 'left' } },
        { annotations: { rack: 'left' } },
        { spec: { unschedulable: true } },
      ]) {
        t.strictSame(routineAfter(change), [false], `${stage}: ${JSON.stringify(change)}`);
      }
    }
  },
);

t.test('lost writes: the file hides Secrets, and its manifests can be applied', async (t) => {
  const { root, cluster } = await nodeFiles(t, { writes: 0 });
  const metadata = { name: 'db', namespace: 'shop', uid: 'u', resourceVersion: '7' };
  const former = [
    putRecord('/core/secrets/shop/db', { kind: 'Secret', metadata, data: { word: 'aHVudGVy' } }),
    putRecord('/example.com/vaults/shop/v', { kind: 'Vault', metadata: {}, pin: 'pin-4711' }),
    putRecord('/core/namespaces//shop', { kind: 'Namespace', metadata: {}, status: { a: 1 } }),
    putRecord('/core/events/default/e', {}),
    ...[map('flag', 'no'), remove('old')],
  ];
  const path = `${root}/lost-writes-1.jsonl`;
  await writeLostWrites(path, lostAfter({ both: [map('old', '0')], former }), {
    keyring: new Keyring(cluster),
    encrypts: (key) => key.startsWith('/example.com/'),
  });
  t.equal((await stat(path)).mode & 0o777, 0o600);
  t.notMatch(await readFile(path, 'utf8'), /aHVudGVy|pin-4711/);

  const hidden = await readLostWrites(root, false);
  const table = describeKeptWrites(hidden, false);
  t.match(table, /^secrets +shop +db +created +absent$/m);
  t.match(table, /^routine writes .*: 1; --all lists them$/m);
  t.match(manifestsOf(hidden[0]?.writes ?? []).remarks, [
    'secrets db -n shop is left out; --show-secrets prints it',
    /^vaults.example.com v/,
    /kubectl delete configmaps old -n default$/,
  ]);

  const [shown] = await readLostWrites(root, true);
  const { yaml } = manifestsOf(shown?.writes.filter(({ routine }) => !routine) ?? []);
  t.strictSame(
    parseAllDocuments(yaml, { version: '1.1' })
      .map((one) => one.toJS())
      .slice(0, 3),
    [
      { kind: 'Namespace', metadata: {} },
      { kind: 'ConfigMap', metadata: { name: 'flag' }, data: { value: 'no' } },
      { kind: 'Secret', metadata: { name: 'db', namespace: 'shop' }, data: { word: 'aHVudGVy' } },
    ],
  );
});

const created = (resource: string, object: object): KeptWrite => ({
  key: '',
  resource,
  name: 'pvc-1',
  object,
  routine: false,
  change: 'created',
  inCluster: 'absent',
});

t.test('lost writes: a volume that is applied again waits for its claim', async (t) => {
  const { yaml } = manifestsOf([
    created('statefulsets.apps', {}),
    created('persistentvolumeclaims', claim('data', { bound: true, volumeName: 'pvc-1' })),
    created('persistentvolumes', volume('pvc-1', { claimRef: referenceTo('data', 'uid-data') })),
  ]);
  const [itsClaim, , itsVolume] = parseAllDocuments(yaml).map((one) => one.toJS());
  t.strictSame([itsClaim.spec.volumeName, itsClaim.metadata.annotations], ['pvc-1', {}]);
  t.strictSame(itsVolume.spec.claimRef, referenceTo('data'));
  t.match(
    decideVolume(itsVolume, undefined, () => true),
    { phase: 'Available' },
  );
});

t.test('lost writes: no manifest makes a replicated volume anew', async (t) => {
  const csi = { driver: REPLICATED_DRIVER, volumeHandle: 'pvc-1' };
  for (const write of [
    created('persistentvolumes', volume('pvc-1', { csi })),
    created('replicatedvolumes.skein.io', {}),
  ]) {
    const { yaml, remarks } = manifestsOf([write]);
    t.equal(yaml, '');
    t.match(remarks, [/volumes\/replicated\/pvc-1\/image/]);
    t.not(manifestsOf([{ ...write, inCluster: 'unchanged' }]).yaml, '');
  }
});

t.test('lost writes: applying a Node does not make its lost volumes look deleted', async (t) => {
  const annotations = { 'copies.volumes.skein.io/pvc-1': 'uid', rack: 'left' };
  const write = { resource: 'nodes', name: 'n1', object: { metadata: { annotations } } };
  const [node] = parseAllDocuments(manifestsOf([write as never]).yaml);
  t.strictSame(node?.toJS().metadata.annotations, { rack: 'left' });
});
