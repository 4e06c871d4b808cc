/** OpenTofu with its state in the cluster, and the providers for Kubernetes and Helm. */

import { spawn } from 'node:child_process';
import { cp } from 'node:fs/promises';
import type { Test } from 'tap';
import { outputOf } from '../../../src/lab/cluster.ts';
import { condaPackages } from '../../support/stock-program.ts';
import { testdir } from '../../support/testdir.ts';
import { Kubectl } from '../kubectl/kubectl.ts';
import { type Output, type TestCluster, waitFor } from '../support/cluster.ts';
import { killLeader, useFollower } from './leader.ts';
import { runSteps } from './steps.ts';

const DEADLINE_MS = 240_000;
const APPLY = ['apply', '-auto-approve'];
/** Exits with 0 if the plan is empty, and with 2 if it is not. */
const PLAN = ['plan', '-detailed-exitcode'];
const SECOND_VERSION = ['-var=image=k8s-demo:v2', '-var=gate=open'];
const LOCK_HOLDER = 'jsonpath={.spec.holderIdentity}';

export async function openTofuSuite(t: Test, cluster: TestCluster): Promise<void> {
  const folder = await condaPackages('opentofu');
  const k = await Kubectl.inNamespace(cluster, 'opentofu');
  const cwd = testdir(t);
  await cp(new URL('opentofu', import.meta.url), cwd, { recursive: true });
  const env = {
    HOME: cwd,
    KUBE_CONFIG_PATH: cluster.kubeconfig,
    TF_CLI_ARGS: '-no-color',
    // Turns off the check for updates in HashiCorp's libraries.
    CHECKPOINT_DISABLE: '1',
  };
  const tofu = (...args: string[]): Promise<Output> => {
    const child = spawn(`${folder}/bin/tofu`, args, {
      cwd,
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    t.teardown(() => void child.kill('SIGKILL'));
    return outputOf(child, DEADLINE_MS);
  };
  const shop = (line: string) => cluster.kubectl(['--namespace=tofu-shop', ...line.split(' ')]);
  let dead = '';

  await runSteps(t, k, {
    async 'it applies, and the second plan is empty'(t) {
      // With this folder, it asks no registry.
      t.match(await tofu('init', `-plugin-dir=${folder}/plugins`), { code: 0 });
      t.match(await tofu(...APPLY), { code: 0, stdout: '8 added, 0 changed, 0 destroyed' });
      t.equal(await shop('get deployment web -o jsonpath={.status.readyReplicas}'), '2');
      t.equal(await k.run('get secrets -o name'), 'secret/tfstate-default-shop\n');
      t.match(await tofu(...PLAN), { code: 0, stdout: 'No changes' });
    },
    async 'it finds and corrects drift'(t) {
      await shop('scale deployment web --replicas=1');
      await shop('delete configmap settings');
      t.match(await tofu(...APPLY), { code: 0, stdout: '1 added, 1 changed, 0 destroyed' });
      t.equal(await shop('get deployment web -o jsonpath={.spec.replicas}'), '2');
      t.equal(await shop('get configmap settings -o jsonpath={.data.color}'), 'blue');
    },
    async 'an apply keeps its lock and finishes when the leader dies'(t) {
      const host = await useFollower(cluster);
      const applied = tofu(...APPLY, ...SECOND_VERSION);
      const isApplied = async () => {
        const releases = await shop('get secrets -l owner=helm,version=2,status=deployed -o name');
        const report = await k.run('get cronjob report -o jsonpath={..image}');
        const web = await shop('get deployment web -o jsonpath={.spec..image}');
        return releases !== '' && report === 'k8s-demo:v2' && web === 'k8s-demo:v2';
      };
      // The rollout then waits for its gate, so the apply still runs when the leader dies.
      await waitFor('the three changes', isApplied, DEADLINE_MS);
      dead = await killLeader(cluster, host);
      t.match(await tofu(...PLAN), { code: 1, stderr: 'Error acquiring the state lock' });
      await shop('create configmap open');
      t.match(await applied, { code: 0, stdout: '0 added, 3 changed, 0 destroyed' });
      t.equal(await k.run('get lease lock-tfstate-default-shop -o', LOCK_HOLDER), '');
      t.equal(await shop('get configmap notes -o jsonpath={.data.image}'), 'k8s-demo:v2');
      t.match(await tofu(...PLAN, ...SECOND_VERSION), { code: 0, stdout: 'No changes' });
    },
    async 'it destroys everything'(t) {
      // The namespace ends only when the dead host has confirmed the end of its pods.
      await cluster.startHost(dead);
      t.match(await tofu('destroy', '-auto-approve'), { code: 0, stdout: '8 destroyed' });
      t.match(await k.fails('get namespace tofu-shop'), 'NotFound');
      t.equal(await k.run('get cronjobs -o name'), '');
    },
  });
  await k.run('delete namespace opentofu --wait=false');
}
