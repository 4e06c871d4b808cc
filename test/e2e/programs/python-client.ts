/** The official Python client, with the jobs of python-client.py. */

import { spawn } from 'node:child_process';
import type { Test } from 'tap';
import { outputOf } from '../../../src/lab/cluster.ts';
import type { Pod } from '../../../src/resources/generated/kinds.ts';
import { everyKind } from '../../support/every-kind.ts';
import { condaPackages } from '../../support/stock-program.ts';
import { testdir } from '../../support/testdir.ts';
import { Kubectl, Running } from '../kubectl/kubectl.ts';
import { web } from '../kubectl/manifests.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { useFollower } from './leader.ts';
import { runSteps } from './steps.ts';

type Lists = { counts: Record<string, number>; errors: Record<string, string>; major: string };

const SCRIPT = `${import.meta.dirname}/python-client.py`;
const DEADLINE_MS = 120_000;
/** The client is that of Kubernetes 1.35, which has no stable version of these kinds. */
const UNKNOWN_KINDS = [
  ...['MutatingAdmissionPolicy', 'MutatingAdmissionPolicyBinding', 'PodCertificateRequest'],
  ...['StorageVersionMigration', 'DeviceTaintRule', 'ClusterTrustBundle', 'PodSecurityPolicy'],
];
const TIMED_EVENT = `
apiVersion: events.k8s.io/v1
kind: Event
metadata: {name: timed, labels: {set: timed}}
eventTime: '2026-01-01T00:00:00.000000Z'
regarding: {kind: Service, name: web, namespace: python}
type: Normal
action: Sample
reason: Sampled
reportingController: example.com/sampler
reportingInstance: first
`;

export async function pythonClientSuite(t: Test, cluster: TestCluster): Promise<void> {
  const python = `${await condaPackages('python')}/bin/python`;
  const k = await Kubectl.inNamespace(cluster, 'python');
  const home = testdir(t, { 'web.yaml': web() });
  // The dynamic client keeps discovery in TMPDIR.
  const env = { HOME: home, TMPDIR: home, KUBECONFIG: cluster.kubeconfig };
  const samples = everyKind((_, kind) => !UNKNOWN_KINDS.includes(kind), k.namespace);
  const sampleList = JSON.stringify({ apiVersion: 'v1', kind: 'List', items: samples });

  async function job<T>(...args: string[]): Promise<T> {
    const child = spawn(python, [SCRIPT, ...args], { env });
    const { code, stdout, stderr } = await outputOf(child, DEADLINE_MS);
    if (code !== 0) throw new Error(`${args[0]}: exit ${code}: ${stderr}`);
    return JSON.parse(stdout) as T;
  }
  function start(t: Test, ...args: string[]): Running {
    const running = new Running(spawn(python, [SCRIPT, ...args], { env }));
    t.teardown(() => running.stop());
    return running;
  }
  const createWatched = (name: string) => {
    const metadata = { name, labels: { watched: 'yes' } };
    return k.apply(JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata }));
  };

  await runSteps(t, k, {
    async 'it creates, patches and replaces typed objects'(t) {
      t.strictSame(await job('change_objects', `${home}/web.yaml`), {
        replicas: 1,
        refusal: 409,
        tier: 'front',
        isUnchanged: true,
      });
    },
    async 'exec and port-forward'(t) {
      const name = await waitFor('one pod that is ready', async () => {
        await k.run('rollout status deployment/web --timeout=60s');
        const pods = await k.list<Pod>('pods -l app=web');
        return pods.length === 1 && pods[0]?.metadata.name;
      });
      const { page, ...rest } = await job<{ page: string }>('use_streams', name);
      t.strictSame(rest, { exec: ['in and out\n', 'warning\n', 7], lines: 100_000 });
      t.match(page, `version 2 from ${name}`);
    },
    async 'its models accept the list of every kind'(t) {
      await k.apply(sampleList);
      await k.apply(TIMED_EVENT);
      const { counts, errors, major } = await job<Lists>('list_every_kind');
      t.strictSame(errors, {});
      t.strictSame(
        samples.map(({ kind = '' }) => kind).filter((kind) => !counts[kind]),
        [],
        'no list was empty',
      );
      t.equal(major, '1');
    },
    async 'the dynamic client finds kinds and applies a custom one'(t) {
      t.strictSame(await job('use_dynamic_client'), {
        groups: ['apps/v1', 'networking.k8s.io/v1'],
        refusal: 409,
        sizes: [3],
      });
      await k.feed(sampleList, 'delete --wait=false --ignore-not-found -f -');
    },
    async 'a watch on the leader resumes elsewhere, with every event once'(t) {
      const [follower, leader] = [await useFollower(cluster), await cluster.leader()];
      const watch = start(t, 'follow_config_maps', leader, follower);
      await watch.says(/listed/);
      await createWatched('before');
      await watch.says(/ADDED before/);
      await cluster.kill(leader);
      await cluster.leader();
      await createWatched('after');
      await k.run('annotate configmap before changed=yes');
      await k.run('delete configmap after');
      await watch.says(/done/);
      t.equal(
        watch.text,
        'listed\nADDED before\nbroken\nADDED after\nMODIFIED before\nDELETED after\n"done"\n',
      );
    },
    async 'of two candidates, the second leads only after the first has ended'(t) {
      const first = start(t, 'run_for_leader', 'first');
      await first.says(/^leading/m);
      const second = start(t, 'run_for_leader', 'second');
      await second.says(/lease held by first/);
      t.notMatch(second.text, /^leading/m);
      await first.stop();
      await t.resolves(second.says(/^leading/m));
    },
  });
  await k.run('delete namespace python --wait=false');
}
