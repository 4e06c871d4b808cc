/** The helper pods before the real admission and scheduler, and their program. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import type { Saved } from '../../../../src/extension/portable.ts';
import { readerSpecs, writerSpec } from '../../../../src/features/import/volumes/helper-specs.ts';
import { workloadOf } from '../../../../src/features/import/volumes/workload-of.ts';
import { SELECTED_NODE } from '../../../../src/resources/core/volumes/storage.ts';
import type {
  PersistentVolumeClaim as Claim,
  Pod,
  PodSpec,
} from '../../../../src/resources/generated/kinds.ts';
import { FakeNodes, node, TestCluster } from '../../../agents/cluster/support.ts';
import { until } from '../../../support/until.ts';

const claimNamed = (name: string, annotations = {}) =>
  ({
    metadata: { name, namespace: 'default', annotations },
    spec: {
      accessModes: ['ReadWriteOnce'],
      resources: { requests: { storage: '1Gi' } },
      storageClassName: 'late',
    },
  }) as Claim;

function database(spec: object): Saved {
  const volumeClaimTemplates = ['data', 'wal'].map((name) => ({ metadata: { name } }));
  const template = { spec: { containers: [{ name: 'db' }], ...spec } };
  const object = {
    apiVersion: 'apps/v1',
    kind: 'StatefulSet',
    metadata: { name: 'db' },
    spec: { template, volumeClaimTemplates },
  };
  return { resource: 'statefulsets.apps', object };
}

async function start(t: Test): Promise<TestCluster> {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  return cluster;
}

const create = ({ client }: TestCluster, spec: PodSpec | undefined) =>
  client.create('Pod', {
    metadata: { generateName: 'helper-', namespace: 'default' },
    spec,
  } as Pod);

t.test('helpers: baseline admits all, and restricted the second reader', async (t) => {
  const cluster = await start(t);
  const enforce = async (level: string) => {
    const labels = { 'pod-security.kubernetes.io/enforce': level };
    await cluster.client.update('Namespace', { metadata: { name: 'default', labels } });
  };
  const claim = claimNamed('data-db-0');
  const securityContext = { runAsUser: 70, runAsGroup: 71, fsGroup: 72 };
  const workload = workloadOf('data-db-0', [database({ securityContext })]);
  const [asRoot, asUser] = readerSpecs(claim, { image: 'busybox', nodeName: 'b', workload });
  await enforce('baseline');
  await create(cluster, writerSpec(claim, workload, []));
  t.match((await create(cluster, asRoot)).spec, {
    nodeName: 'b',
    volumes: [{ persistentVolumeClaim: { readOnly: true } }],
  });
  t.match(asRoot?.containers[0]?.volumeMounts, [{ readOnly: true }]);
  await enforce('restricted');
  await t.rejects(create(cluster, asRoot), /violates PodSecurity/);
  const { spec } = await create(cluster, asUser);
  t.match(spec.containers[0]?.securityContext, { runAsUser: 70, runAsGroup: 71 });
  t.strictSame(spec.securityContext, { supplementalGroups: [72] });
});

t.test('helpers: the writer puts a volume where its workload can run', async (t) => {
  const key = 'kubernetes.io/hostname';
  const onlySmall = {
    nodeSelectorTerms: [{ matchExpressions: [{ key, operator: 'In', values: ['small'] }] }],
  };
  const hungry = [{ name: 'db', resources: { limits: { memory: '100Gi' } } }];
  const tolerations = [{ key: 'reserved', operator: 'Exists' }];
  const cases: [why: string, spec: object, placed: Record<string, string>, node: string][] = [
    ['nothing: the roomiest', {}, {}, 'large'],
    [
      'a selector',
      { nodeSelector: { [key]: 'small', 'skein.io/import-stopped': 'true' } },
      {},
      'small',
    ],
    [
      'an affinity',
      { affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: onlySmall } } },
      {},
      'small',
    ],
    ['its size', { containers: hungry, tolerations }, { 'data-db-1': 'tainted' }, 'tainted'],
    ['its other claim', {}, { 'wal-db-0': 'small' }, 'small'],
    ['another replica', {}, { 'data-db-1': 'large' }, 'small'],
  ];
  for (const [why, spec, placed, expected] of cases) {
    await t.test(why, async (t) => {
      const cluster = await start(t);
      await new FakeNodes(cluster).register(
        node('small', { cpu: '100m', memory: '64Mi' }),
        node('large'),
        node('tainted', { memory: '128Gi', taints: [{ key: 'reserved', effect: 'NoSchedule' }] }),
      );
      const late = { provisioner: 'example.com/late', volumeBindingMode: 'WaitForFirstConsumer' };
      await cluster.client.create('StorageClass', { metadata: { name: 'late' }, ...late } as never);
      const claim = claimNamed('data-db-0');
      const others = Object.entries(placed).map(([name, on]) =>
        claimNamed(name, { [SELECTED_NODE]: on }),
      );
      for (const one of [claim, ...others])
        await cluster.client.create('PersistentVolumeClaim', one);
      await cluster.lead('scheduler');
      await create(
        cluster,
        writerSpec(claim, workloadOf('data-db-0', [database(spec)]), [claim, ...others]),
      );
      const selected = () =>
        cluster.list('PersistentVolumeClaim').find(({ metadata }) => metadata.name === 'data-db-0')
          ?.metadata.annotations?.[SELECTED_NODE];
      await cluster.until('a node is selected', () => selected() !== undefined);
      t.equal(selected(), expected);
    });
  }
});

t.test('helpers: one that gets no heartbeat exits by itself', async (t) => {
  const [file = '', ...args] =
    writerSpec(claimNamed('data'), undefined, []).containers[0]?.command ?? [];
  t.strictSame(await once(spawn(file, args.with(-1, '0')), 'exit'), [0, null]);
});

t.test('helpers: a heartbeat starts the wait anew, and SIGTERM ends it', async (t) => {
  const [file = '', ...args] =
    writerSpec(claimNamed('data'), undefined, []).containers[0]?.command ?? [];
  const shell = spawn(file, args, { detached: true, stdio: 'ignore' });
  const pid = shell.pid as number;
  t.teardown(() => void process.kill(-pid, 'SIGKILL'));
  const sleeper = () => readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
  const stateOf = (id: number) => readFileSync(`/proc/${id}/stat`, 'utf8').split(' ')[2];
  await until(() => sleeper() !== '' && stateOf(pid) === 'S');
  const first = sleeper();
  // A stopped child outlives SIGTERM, as does one that still has the shell's trap.
  process.kill(Number(first), 'SIGSTOP');
  await until(() => stateOf(Number(first)) === 'T');
  shell.kill('SIGUSR1');
  await until(() => /^\d+$/.test(sleeper()) && sleeper() !== first);
  shell.kill('SIGTERM');
  t.strictSame(await once(shell, 'exit'), [0, null]);
});
