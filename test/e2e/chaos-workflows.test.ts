/** Workflows and Schedules with real containers, and a leader that dies in the middle. */

import t from 'tap';
import type { Workflow } from '../../src/features/chaos/kinds/workflow.ts';
import { byApp, ChaosNamespace } from './support/chaos.ts';
import { TestCluster, waitFor } from './support/cluster.ts';

const cluster = await TestCluster.start(t, { name: 'chaosflow' });
const chaos = await ChaosNamespace.start(t, cluster, 'workflows');
const { k } = chaos;
await chaos.server('web');

const ON_WEB = { mode: 'all', selector: byApp('web') };
const statusOf = async (name: string) => (await k.get<Workflow>(`workflow/${name}`)).status;
const ended = (name: string) =>
  waitFor(
    `Workflow ${name} to end`,
    async () => {
      const status = await statusOf(name);
      if (status?.endTime === undefined) throw new Error(`its status is ${JSON.stringify(status)}`);
      return status;
    },
    90_000,
  );

t.test('a failed StatusCheck aborts a Workflow, and its fault ends', async (t) => {
  const http = { url: `http://web.${k.namespace}.svc/`, criteria: { statusCode: '200' } };
  const statusCheck = { mode: 'Continuous', intervalSeconds: 1, failureThreshold: 2, http };
  await chaos.create('Workflow', 'guarded', {
    entry: 'both',
    templates: [
      { name: 'both', templateType: 'Parallel', deadline: '1h', children: ['check', 'later'] },
      { name: 'check', templateType: 'StatusCheck', statusCheck },
      { name: 'later', templateType: 'Serial', children: ['calm', 'fail'] },
      { name: 'calm', templateType: 'Suspend', deadline: '5s' },
      { name: 'fail', templateType: 'PodChaos', podChaos: { ...ON_WEB, action: 'pod-failure' } },
    ],
  });
  t.match(await ended('guarded'), {
    conditions: [Object, Object, { type: 'Aborted', status: 'True', reason: 'StatusCheckFailed' }],
    verdict: { outcome: 'Failed' },
    steps: [
      Object,
      { phase: 'Failed' },
      Object,
      { phase: 'Accomplished' },
      { template: 'fail', phase: 'Aborted' },
    ],
  });
  await k.run('wait pods -l app=web --for=condition=Ready --timeout=60s');
  t.equal(await k.run('get chaos -o name'), 'workflow.chaos-mesh.org/guarded\n');
});

t.test('a Schedule runs a GameDay, and has its verdict', async (t) => {
  const gameDay = {
    steadyState: [{ name: 'home', http: { url: 'http://web/' }, mode: 'Edge' }],
    faults: [{ name: 'kill', kind: 'PodChaos', spec: { ...ON_WEB, action: 'pod-kill' } }],
    steadyFor: '2s',
  };
  await chaos.create('Schedule', 'drill', { schedule: '@every 2s', type: 'GameDay', gameDay });
  await k.run('wait schedule/drill --for=jsonpath={.status.verdict.outcome}=Passed --timeout=90s');
  t.match(await k.run('get gamedays -l managed-by=drill'), /^drill-\d+ +Finished +Passed/m);
  await k.run('delete schedule drill');
  await waitFor(
    'the runs to go',
    async () => (await k.run('get gamedays,podchaos -o name')) === '',
  );
});

t.test("a Workflow follows a Task's output, and goes on after the leader's death", async (t) => {
  const container = { name: 'main', image: 'busybox', imagePullPolicy: 'IfNotPresent' };
  const podChaos = { ...ON_WEB, action: 'pod-kill' };
  const schedule = { schedule: '*/2 * * * * *', type: 'PodChaos', historyLimit: 9, podChaos };
  const [before] = await chaos.pods('web');
  await chaos.create('Workflow', 'day', {
    entry: 'ask',
    templates: [
      {
        name: 'ask',
        templateType: 'Task',
        task: { container: { ...container, command: ['sh', '-c', 'echo go; exit 3'] } },
        conditionalBranches: [
          { target: 'steps', expression: 'exitCode == 3 && stdout == "go"' },
          { target: 'kill', expression: 'stdout != "go"' },
        ],
      },
      { name: 'steps', templateType: 'Serial', children: ['kill', 'rest', 'often'] },
      { name: 'kill', templateType: 'PodChaos', podChaos },
      { name: 'rest', templateType: 'Suspend', deadline: '10s' },
      { name: 'often', templateType: 'Schedule', schedule },
    ],
  });
  await waitFor(
    'the rest',
    async () => (await statusOf('day'))?.steps?.at(-1)?.template === 'rest',
  );
  const leader = await cluster.leader();
  await cluster.kill(leader);
  await cluster.startHost(leader);

  const provenRuns = async () => (await k.run('get podchaos')).match(/Finished +Proven/g) ?? [];
  await waitFor('two runs of the Schedule', async () => (await provenRuns()).length >= 2);
  await k.run('annotate workflow day workflow.chaos-mesh.org/abort=true');
  const { steps = [] } = await ended('day');
  t.same(
    steps.map(({ template, phase }) => `${template} ${phase}`),
    ['ask Aborted', 'steps Aborted', 'kill Accomplished', 'rest Accomplished', 'often Aborted'],
  );
  t.match(steps[2], { effect: 'Proven', counters: { podsKilled: 1 } });
  t.notMatch(await k.run('get pods -o name'), before?.metadata.name);
  await waitFor(
    'the runs to go',
    async () => (await k.run('get podchaos,schedules -o name')) === '',
  );
});

t.test('the role edit allows experiments in its own namespace only', async (t) => {
  await k.run('create rolebinding ada --clusterrole=edit --user=ada');
  const create = (selector: object) => {
    const spec = { action: 'pod-kill', mode: 'one', selector };
    const head = { apiVersion: 'chaos-mesh.org/v1alpha1', kind: 'PodChaos' };
    const object = JSON.stringify({ ...head, metadata: { name: 'mine' }, spec });
    return k.feed(object, 'create --as=ada --dry-run=server -f -');
  };
  t.match(await create(byApp('web')), 'created');
  await t.rejects(create({ namespaces: ['kube-system'] }), /must be allowed to create podchaos/);
});
