import t, { type Test } from 'tap';
import type { Deployment, ReplicaSet } from '../../../../agents/common/kinds.ts';
import { isConflict } from '../../../../src/client/errors.ts';
import { deployment } from '../objects.ts';
import { FakeNodes, node, TestCluster } from '../support.ts';

const KEY = { namespace: 'default', name: 'web' };

async function start(t: Test, ...agents: string[]) {
  const cluster = await TestCluster.start();
  const nodes = new FakeNodes(cluster);
  t.teardown(async () => {
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(node('n1'), node('n2'), node('n3'));
  await cluster.lead('scheduler', 'replicaset', 'deployment', ...agents);
  return { cluster, nodes };
}

async function change(cluster: TestCluster, edit: (deployment: Deployment) => void): Promise<void> {
  for (;;) {
    const copy = structuredClone(await cluster.client.get('Deployment', KEY));
    edit(copy);
    try {
      await cluster.client.update('Deployment', copy);
      return;
    } catch (error) {
      if (!isConflict(error)) throw error;
    }
  }
}

function setImage(image: string) {
  return ({ spec }: Deployment) => {
    const [container] = spec.template.spec.containers;
    if (container) container.image = image;
  };
}

/** As `kubectl rollout status` decides that a rollout has ended. */
function isRolledOut(cluster: TestCluster): boolean {
  const web = cluster.client.informer('Deployment').get(KEY);
  if (!web) return false;
  const { metadata, spec, status = {} } = web;
  const { updatedReplicas = 0, replicas = 0, availableReplicas = 0 } = status;
  return (
    (metadata.generation ?? 0) <= (status.observedGeneration ?? 0) &&
    updatedReplicas >= (spec.replicas ?? 1) &&
    replicas <= updatedReplicas &&
    availableReplicas >= updatedReplicas
  );
}

function sizes(cluster: TestCluster): Record<string, number> {
  const entries = cluster.list('ReplicaSet').map((rs: ReplicaSet) => {
    return [rs.spec.template.spec.containers[0]?.image ?? '', rs.spec.replicas ?? 1] as const;
  });
  return Object.fromEntries(entries);
}

t.test('deployment: creates running pods, spread over the nodes', async (t) => {
  const { cluster } = await start(t);
  await cluster.client.create('Deployment', deployment('web', { replicas: 6 }));
  await cluster.until('rolled out', () => isRolledOut(cluster));
  const perNode = new Map<string, number>();
  for (const { spec } of cluster.list('Pod')) {
    perNode.set(spec.nodeName ?? '', (perNode.get(spec.nodeName ?? '') ?? 0) + 1);
  }
  t.same([...perNode.values()], [2, 2, 2]);
  const [web] = cluster.list('Deployment');
  t.match(web?.metadata.annotations, { 'deployment.kubernetes.io/revision': '1' });
  t.match(web?.status, {
    observedGeneration: 1,
    replicas: 6,
    updatedReplicas: 6,
    readyReplicas: 6,
    availableReplicas: 6,
    conditions: [
      { type: 'Available', status: 'True', reason: 'MinimumReplicasAvailable' },
      { type: 'Progressing', status: 'True', reason: 'NewReplicaSetAvailable' },
    ],
  });
});

t.test('deployment: a rolling update keeps its limits and can be undone', async (t) => {
  const { cluster } = await start(t);
  const rollingUpdate = { maxSurge: 1, maxUnavailable: 0 };
  const spec = { strategy: { type: 'RollingUpdate', rollingUpdate } };
  await cluster.client.create('Deployment', deployment('web', { replicas: 4, spec }));
  await cluster.until('rolled out', () => isRolledOut(cluster));
  await change(cluster, setImage('web:2'));
  await cluster.until('rolled out again', () => {
    const alive = cluster.list('Pod').filter((p) => p.metadata.deletionTimestamp === undefined);
    const ready = alive.filter((p) => p.status?.phase === 'Running');
    if (alive.length > 5) throw new Error(`${alive.length} pods at once`);
    if (ready.length < 4) throw new Error(`only ${ready.length} pods serve`);
    return isRolledOut(cluster);
  });
  t.same(sizes(cluster), { 'web:1': 0, 'web:2': 4 });
  // kubectl rollout undo: the old template is put back.
  await change(cluster, setImage('web:1'));
  await cluster.until('rolled back', () => isRolledOut(cluster));
  t.same(sizes(cluster), { 'web:1': 4, 'web:2': 0 });
  const [web] = cluster.list('Deployment');
  t.match(web?.metadata.annotations, { 'deployment.kubernetes.io/revision': '3' });
  const first = cluster.list('ReplicaSet').find(({ spec }) => spec.replicas === 4);
  t.match(first?.metadata.annotations, {
    'deployment.kubernetes.io/revision': '3',
    'deployment.kubernetes.io/revision-history': '1',
  });
  const messages = cluster.list('Event').map(({ message }) => message);
  const name = first?.metadata.name;
  t.ok(messages.includes(`Scaled up replica set ${name} from 0 to 4`), 'told as an event');
});

const ROLLBACK = 'deprecated.deployment.rollback.to';
const CAUSE = 'kubernetes.io/change-cause';

function annotate(annotations: Record<string, string>) {
  return ({ metadata }: Deployment) => {
    metadata.annotations = { ...metadata.annotations, ...annotations };
  };
}

/** Rolls out the images web:1 to web:3 as the revisions 1 to 3. */
async function withThreeRevisions(t: Test, spec: object = {}) {
  const { cluster } = await start(t);
  await cluster.client.create('Deployment', deployment('web', { replicas: 1, spec }));
  for (const revision of [1, 2, 3]) {
    await change(cluster, (web) => {
      setImage(`web:${revision}`)(web);
      annotate({ [CAUSE]: `step ${revision}`, [`example.com/of-${revision}`]: 'yes' })(web);
    });
    await cluster.until('rolled out', () => isRolledOut(cluster));
  }
  const web = () => cluster.list('Deployment')[0];
  return {
    cluster,
    web,
    /** Resolves with the image that runs after the request, and the request's event. */
    async ask(edit: (deployment: Deployment) => void) {
      const events = () => cluster.list('Event').filter(({ reason }) => reason?.includes('Rollb'));
      const before = new Set(events().map(({ metadata }) => metadata.name));
      const event = () => events().find(({ metadata }) => !before.has(metadata.name));
      await change(cluster, edit);
      await cluster.until('answered', () => event() !== undefined && isRolledOut(cluster));
      const running = Object.entries(sizes(cluster)).filter(([, size]) => size > 0);
      return [running.map(([image]) => image).join(), event()?.type, event()?.reason];
    },
  };
}

t.test('deployment: rollbackTo restores the template and annotations of a revision', async (t) => {
  const { ask, web } = await withThreeRevisions(t);
  const done = ['Normal', 'DeploymentRollback'];
  t.strictSame(await ask(annotate({ [ROLLBACK]: '1' })), ['web:1', ...done]);
  t.strictSame(web()?.metadata.annotations, {
    'deployment.kubernetes.io/revision': '4',
    [CAUSE]: 'step 1',
    'example.com/of-1': 'yes',
  });
  t.strictSame(web()?.spec.template.metadata?.labels, { app: 'web' }, 'without the hash');
  t.strictSame(await ask(annotate({ [ROLLBACK]: '0' })), ['web:3', ...done], 'the one before');
  const [same, missing] = ['TemplateUnchanged', 'RevisionNotFound'].map((reason) => [
    'web:3',
    'Warning',
    `DeploymentRollback${reason}`,
  ]);
  t.strictSame(await ask(annotate({ [ROLLBACK]: '5' })), same);
  t.strictSame(await ask(annotate({ [ROLLBACK]: '9' })), missing);
  t.notOk(web()?.metadata.annotations?.[ROLLBACK], 'the request is removed');
});

t.test('deployment: a template that comes with rollbackTo counts, but never runs', async (t) => {
  const { cluster, ask } = await withThreeRevisions(t, { strategy: { type: 'Recreate' } });
  const answer = await ask((web) => {
    setImage('web:4')(web);
    annotate({ [ROLLBACK]: '0' })(web);
  });
  t.strictSame(answer, ['web:3', 'Normal', 'DeploymentRollback']);
  const fourth = cluster.list('ReplicaSet').find((one) => JSON.stringify(one).includes('web:4'));
  t.match(fourth, { metadata: { generation: 1 }, spec: { replicas: 0 } });
});

t.test('deployment: rollbackTo waits while paused, and must be a number', async (t) => {
  const { cluster, ask, web } = await withThreeRevisions(t);
  const pause = (paused: boolean) => (web: Deployment) => {
    web.spec.paused = paused;
  };
  for (const edit of [
    annotate({ [ROLLBACK]: 'one' }),
    pause(true),
    annotate({ [ROLLBACK]: '1' }),
  ]) {
    await change(cluster, edit);
    await cluster.until('observed', () => isRolledOut(cluster));
    t.match(web(), { spec: { template: { spec: { containers: [{ image: 'web:3' }] } } } });
    t.ok(web()?.metadata.annotations?.[ROLLBACK]);
  }
  t.match(await ask(pause(false)), ['web:1']);
});

t.test('deployment: a rollbackTo that an earlier release ignored is removed', async (t) => {
  const { cluster, web } = await withThreeRevisions(t);
  // A write of the status stores the annotation without a new generation, as 0.5.0 did.
  const stored = structuredClone(await cluster.client.get('Deployment', KEY));
  annotate({ [ROLLBACK]: '1' })(stored);
  await cluster.client.updateStatus('Deployment', stored);
  const isTold = () =>
    cluster.list('Event').some((one) => one.reason === 'DeploymentRollbackExpired');
  await cluster.until('told', () => isTold() && isRolledOut(cluster));
  t.strictSame(sizes(cluster), { 'web:1': 0, 'web:2': 0, 'web:3': 1 });
  t.notOk(web()?.metadata.annotations?.[ROLLBACK]);
});

t.test('deployment: Recreate waits for the end of all old pods', async (t) => {
  const { cluster, nodes } = await start(t);
  nodes.stopMs = 500;
  const spec = { strategy: { type: 'Recreate' } };
  await cluster.client.create('Deployment', deployment('web', { replicas: 3, spec }));
  await cluster.until('rolled out', () => isRolledOut(cluster));
  await change(cluster, setImage('web:2'));
  await cluster.until('rolled out again', () => {
    const images = cluster.list('Pod').map(({ spec }) => spec.containers[0]?.image);
    if (new Set(images).size > 1) throw new Error('old and new pods at once');
    return isRolledOut(cluster) && images.every((image) => image === 'web:2');
  });
  t.same(sizes(cluster), { 'web:1': 0, 'web:2': 3 });
});

t.test('deployment: paused, it has no rollout; resumed, it has one', async (t) => {
  const { cluster } = await start(t);
  await cluster.client.create('Deployment', deployment('web', { replicas: 2 }));
  await cluster.until('rolled out', () => isRolledOut(cluster));
  await change(cluster, (web) => {
    web.spec.paused = true;
    setImage('web:2')(web);
  });
  await cluster.pass(500);
  t.same(sizes(cluster), { 'web:1': 2 });
  const [held] = cluster.list('Deployment');
  const progressing = held?.status?.conditions?.find(({ type }) => type === 'Progressing');
  t.match(progressing, { status: 'Unknown', reason: 'DeploymentPaused' });
  await change(cluster, (web) => {
    web.spec.replicas = 3;
  });
  await cluster.until('scaled while held', () => sizes(cluster)['web:1'] === 3);
  await change(cluster, (web) => {
    delete web.spec.paused;
  });
  await cluster.until('rolled out', () => isRolledOut(cluster));
  t.same(sizes(cluster), { 'web:1': 0, 'web:2': 3 });
});

t.test(
  'deployment: scaled during a stuck rollout, all ReplicaSets grow in proportion',
  async (t) => {
    const { cluster, nodes } = await start(t);
    nodes.becomesReady = ({ spec }) => spec.containers[0]?.image === 'web:1';
    const rollingUpdate = { maxSurge: 3, maxUnavailable: 2 };
    const spec = { strategy: { type: 'RollingUpdate', rollingUpdate } };
    await cluster.client.create('Deployment', deployment('web', { replicas: 10, spec }));
    await cluster.until('rolled out', () => isRolledOut(cluster));
    await change(cluster, setImage('web:broken'));
    await cluster.until('stuck', () => sizes(cluster)['web:broken'] === 5);
    t.same(sizes(cluster), { 'web:1': 8, 'web:broken': 5 });
    await change(cluster, (web) => {
      web.spec.replicas = 30;
    });
    await cluster.until('scaled', () => sizes(cluster)['web:broken'] === 13);
    t.same(sizes(cluster), { 'web:1': 20, 'web:broken': 13 }, '33 = 30 and a surge of 3');
  },
);

t.test('deployment: revisionHistoryLimit is respected', async (t) => {
  const { cluster } = await start(t);
  const spec = { revisionHistoryLimit: 1 };
  await cluster.client.create('Deployment', deployment('web', { replicas: 1, spec }));
  for (const image of ['web:2', 'web:3', 'web:4']) {
    await cluster.until('rolled out', () => isRolledOut(cluster));
    await change(cluster, setImage(image));
  }
  await cluster.until('cleaned up', () => cluster.list('ReplicaSet').length === 2);
  t.same(sizes(cluster), { 'web:3': 0, 'web:4': 1 });
});

t.test('deployment: without progress it reports ProgressDeadlineExceeded', async (t) => {
  const { cluster, nodes } = await start(t);
  nodes.becomesReady = () => false;
  const spec = { progressDeadlineSeconds: 5 };
  await cluster.client.create('Deployment', deployment('web', { replicas: 1, spec }));
  await cluster.until('deadline missed', () => {
    const [web] = cluster.list('Deployment');
    const progressing = web?.status?.conditions?.find(({ type }) => type === 'Progressing');
    return progressing?.reason === 'ProgressDeadlineExceeded' && progressing.status === 'False';
  });
  const [rs] = cluster.list('ReplicaSet');
  const [web] = cluster.list('Deployment');
  const progressing = web?.status?.conditions?.find(({ type }) => type === 'Progressing');
  t.equal(progressing?.message, `ReplicaSet "${rs?.metadata.name}" has timed out progressing.`);
});

t.test('deployment: minReadySeconds delays availability', async (t) => {
  const { cluster } = await start(t);
  const spec = { minReadySeconds: 3 };
  await cluster.client.create('Deployment', deployment('web', { replicas: 2, spec }));
  await cluster.until('ready', () => cluster.list('Deployment')[0]?.status?.readyReplicas === 2);
  const readyAt = cluster.clock.monotonicMs();
  t.equal(cluster.list('Deployment')[0]?.status?.availableReplicas, undefined);
  await cluster.until('available', () => isRolledOut(cluster));
  const waited = cluster.clock.monotonicMs() - readyAt;
  t.ok(waited >= 1900 && waited <= 4200, `became available ${waited} ms after it was ready`);
});

t.test('deployment: a new leader continues a rollout', async (t) => {
  const { cluster } = await start(t);
  await cluster.client.create('Deployment', deployment('web', { replicas: 8 }));
  for (let change_ = 2; change_ <= 5; change_++) {
    await cluster.pass(15);
    // The old leader is not stopped: its writes must be refused for its term.
    await cluster.lead('scheduler', 'replicaset', 'deployment');
    await change(cluster, setImage(`web:${change_}`));
  }
  await cluster.until('rolled out', () => isRolledOut(cluster));
  await cluster.pass(1000);
  t.equal(sizes(cluster)['web:5'], 8);
  t.equal(cluster.list('Pod').length, 8, 'nobody made a pod too many that stayed');
});

t.test('deployment: revision and status are one write', async (t) => {
  const { cluster } = await start(t);
  const revision = cluster.store.revision();
  await cluster.client.create('Deployment', deployment('web', { replicas: 0 }));
  await cluster.until('rolled out', () => isRolledOut(cluster));
  await cluster.pass(1000);
  t.match(cluster.list('Deployment')[0], {
    metadata: { annotations: { 'deployment.kubernetes.io/revision': '1' } },
    status: { conditions: [{ type: 'Available' }, { reason: 'NewReplicaSetAvailable' }] },
  });
  // The Deployment, its ReplicaSet, and what their controllers report of each.
  t.equal(cluster.store.revision() - revision, 4);
});

t.test('deployment: a status counts the pods that its step has asked for', async (t) => {
  const { cluster } = await start(t);
  const unavailable: (number | undefined)[] = [];
  cluster.client.informer('Deployment').subscribe(({ object: { status } }) => {
    if (status?.observedGeneration !== undefined) unavailable.push(status.unavailableReplicas);
  });
  await cluster.client.create('Deployment', deployment('web'));
  await cluster.until('rolled out', () => isRolledOut(cluster));
  t.equal(unavailable[0], 3);
});
