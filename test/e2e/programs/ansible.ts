/** Ansible's collection kubernetes.core, with the tasks of ansible.yaml. */

import { spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import type { Test } from 'tap';
import { outputOf } from '../../../src/lab/cluster.ts';
import type { Pod } from '../../../src/resources/generated/kinds.ts';
import { condaPackages } from '../../support/stock-program.ts';
import { testdir } from '../../support/testdir.ts';
import { Kubectl } from '../kubectl/kubectl.ts';
import { scripted, web } from '../kubectl/manifests.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { killLeader, useFollower } from './leader.ts';
import { pinnedTo } from './manifests.ts';
import { runSteps } from './steps.ts';

type Report = {
  readonly plays: readonly {
    readonly tasks: readonly { task: { name: string }; hosts: { localhost: object } }[];
  }[];
};

const PLAYBOOK = `${import.meta.dirname}/ansible.yaml`;
const DEADLINE_MS = 240_000;
const SENT_BYTES = 4_000_000;

const sha256 = (bytes: Buffer): string => createHash('sha256').update(bytes).digest('hex');

export async function ansibleSuite(t: Test, cluster: TestCluster): Promise<void> {
  const folder = await condaPackages('python');
  const host = await useFollower(cluster);
  const k = await Kubectl.inNamespace(cluster, 'ansible');
  const sent = randomBytes(SENT_BYTES);
  // On another host than the API server that Ansible calls, so that its streams cross the mesh.
  const other = cluster.hosts.find((name) => name !== host) ?? '';
  const files = scripted('files', 'echo hello; sleep 10000', pinnedTo(other));
  const home = testdir(t, { sent, 'shop.yaml': `${web()}---${files}` });
  const env = {
    PATH: `${folder}/bin:/usr/bin:/bin`,
    HOME: home,
    TMPDIR: home,
    ANSIBLE_REMOTE_TMP: home,
    LC_ALL: 'C.UTF-8',
    K8S_AUTH_KUBECONFIG: cluster.kubeconfig,
    ANSIBLE_STDOUT_CALLBACK: 'ansible.posix.json',
  };

  /** Runs the tasks with the tag, and returns their results by name. */
  async function play(tag: string): Promise<Record<string, object>> {
    const args = [PLAYBOOK, `--tags=${tag}`, '-e', JSON.stringify({ home, node: host })];
    const child = spawn('ansible-playbook', args, { env, stdio: ['ignore', 'pipe', 'pipe'] });
    const { code, stdout, stderr } = await outputOf(child, DEADLINE_MS);
    if (code !== 0) {
      // On one line, since tap prints only the first.
      const messages = stdout.match(/"msg": .*/g)?.join(' ') ?? stderr.replaceAll('\n', ' ');
      throw new Error(`${tag}: exit ${code}: ${messages}`);
    }
    const tasks = (JSON.parse(stdout) as Report).plays.flatMap(({ tasks }) => tasks);
    return Object.fromEntries(tasks.map(({ task, hosts }) => [task.name, hosts.localhost]));
  }
  const nodesOfWeb = async () =>
    (await k.list<Pod>('pods -l app=web')).map(({ spec }) => spec.nodeName);
  let dead = '';

  await runSteps(t, k, {
    async 'it deploys once, reads, and runs a command'(t) {
      const running = { status: { phase: 'Running' } };
      t.has(await play('deploy'), {
        apply: { changed: true },
        'apply again': { changed: false },
        patch: { changed: false },
        info: { resources: [running, running] },
        log: { log: 'hello\n' },
        exec: { stdout: 'out\n', stderr: 'err\n', rc: 7 },
      });
    },
    async 'it copies every byte of a large file, in both directions'(t) {
      await play('upload');
      // Ansible closes the stream after the last byte, and does not wait for tar.
      await waitFor('the whole file', async () => {
        const size = Number(await k.run('exec files -- stat -c %s /tmp/copy'));
        if (size !== SENT_BYTES) throw new Error(`${size} of ${SENT_BYTES} bytes have arrived`);
        return true;
      });
      await play('download');
      t.equal(sha256(await readFile(`${home}/received`)), sha256(sent));
    },
    async 'after the death of the leader, it scales and drains'(t) {
      dead = await killLeader(cluster, host);
      await play('scale');
      t.ok((await nodesOfWeb()).includes(host), 'the node has pods');
      t.has(await play('drain'), { drain: { changed: true } });
      t.notOk((await nodesOfWeb()).includes(host));
      t.equal(await k.run(`get node ${host} -o jsonpath={.spec.unschedulable}`), 'true');
    },
    async 'it removes what it has deployed'(t) {
      await cluster.startHost(dead);
      t.has(await play('remove'), { uncordon: { changed: true }, remove: { changed: true } });
      t.equal(await k.run('get deployments,services -o name'), '');
    },
  });
  await k.run('delete namespace ansible --wait=false');
}
