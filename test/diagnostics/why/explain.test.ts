/** Grouping, permissions, names of kinds, quoting and the leader. */

import { execFileSync } from 'node:child_process';
import t from 'tap';
import type { MemberStatus } from '../../../src/control/types.ts';
import { shell } from '../../../src/diagnostics/why/common/commands.ts';
import { refTo } from '../../../src/diagnostics/why/common/refs.ts';
import { explain } from '../../../src/diagnostics/why/explain.ts';
import { resolveRef } from '../../../src/diagnostics/why/kind-names.ts';
import { explainLeader } from '../../../src/diagnostics/why/leader.ts';
import { deployment, service } from '../../agents/cluster/objects.ts';
import { inDefault, Scene } from './situations/harness.ts';
import { create, DAY_MS, numberNetwork, patch, serveWeb, tlsSecret } from './situations/steps.ts';

const outagesIn = (scene: Scene) => scene.problems().flatMap(({ outage }) => outage ?? []);

t.test('why: a cluster that is starting pods has no problem', async (t) => {
  const scene = await Scene.start(t);
  scene.nodes.startMs = 1_000;
  await scene.cluster.apply([service('web', 'web'), deployment('web')]);
  for (let round = 0; round < 12; round++) {
    t.strictSame(scene.problems(), []);
    await scene.cluster.pass(100);
  }
  await numberNetwork(scene);
  t.equal(scene.explain(inDefault('Service', 'web'))?.reason, 'Serving');
});

t.test('why: effects join their cause, and hidden objects stay out', async (t) => {
  const scene = await Scene.start(t);
  await serveWeb(scene, { selector: { app: 'wbe' } });
  await patch(scene, 'Node', 'a', { spec: { unschedulable: true } });
  await create(scene, 'IngressClass', 'own', { spec: { controller: 'example.com/own' } });
  const defaultBackend = { service: { name: 'web', port: { number: 80 } } };
  for (let index = 10; index < 22; index++)
    await create(scene, 'Ingress', `site-${index}`, {
      spec: { ingressClassName: 'own', defaultBackend },
    });
  const [first, ...rest] = scene.problems();
  t.has(first, { subject: inDefault('Service', 'web'), severity: 'error', affectedCount: 12 });
  t.equal(first?.affected.length, 10);
  t.strictSame(
    rest.map(({ reason }) => reason),
    ['Cordoned'],
  );

  scene.mayRead = ({ kind }) => kind !== 'Pod' && kind !== 'Node';
  t.strictSame(scene.problems(), []);
  t.notMatch(JSON.stringify(scene.explain(inDefault('Service', 'web'))), /web-|app=/);
  t.equal(scene.explain(refTo('Node', undefined, 'a')), undefined);
  scene.mayRead = ({ kind }) => kind === 'Ingress';
  t.notMatch(JSON.stringify(scene.explain(inDefault('Ingress', 'site-10'))), /selector/);
});

t.test(
  'why: a certificate counts as unused only if the user may see what could use it',
  async (t) => {
    const scene = await Scene.start(t);
    await create(scene, 'Secret', 'tls', await tlsSecret(scene, 1));
    scene.laterMs = 2 * DAY_MS;
    const ask = () => scene.explain(inDefault('Secret', 'tls'));
    t.match(ask(), { severity: 'ok', cause: /no Ingress, Gateway or pod uses it/ });
    scene.mayRead = ({ kind }) => kind === 'Secret';
    t.match(ask(), {
      severity: 'warning',
      cause: /you may not read all the Ingresses and pods that could use it/,
    });
  },
);

t.test(
  'why: a Service and pods with thousands of ports are evaluated in short steps',
  async (t) => {
    const scene = await Scene.start(t);
    const numbers = Array.from({ length: 3000 }, (_, index) => index + 1);
    const web = deployment('web');
    const ports = numbers.map((number) => ({ containerPort: 10_000 + number }));
    for (const container of web.spec.template.spec?.containers ?? []) container.ports = ports;
    await scene.cluster.apply([web]);
    const spec = {
      selector: { app: 'web' },
      ports: numbers.map((port) => ({ name: `p${port}`, port })),
    };
    await create(scene, 'Service', 'web', { spec });
    const subject = inDefault('Service', 'web');
    await scene.settle(() => scene.explain(subject)?.reason === 'TargetPortMismatch');
    t.equal(scene.explain(subject)?.reason, 'TargetPortMismatch');
    t.ok([...explain(subject, scene.context)].length >= numbers.length, 'a step for each port');
  },
);

t.test('why: an outage comes before other errors, so no limit of the list hides it', async (t) => {
  const scene = await Scene.start(t);
  const spec = { nodeSelector: { disk: 'none' }, containers: [{ name: 'c', image: 'i' }] };
  await create(scene, 'Pod', 'stray', { spec });
  await serveWeb(scene, { selector: { app: 'wbe' } });
  t.strictSame(
    scene.problems().map(({ severity, outage }) => [severity, outage]),
    [
      ['error', inDefault('Service', 'web')],
      ['error', undefined],
    ],
  );
});

t.test('why: pods that are slow to start are an outage if none serves', async (t) => {
  const scene = await Scene.start(t);
  await serveWeb(scene);
  scene.laterMs = DAY_MS;
  const found = [];
  for (const pod of scene.cluster.list('Pod')) {
    await scene.nodes.setReady(pod, false);
    found.push(outagesIn(scene));
  }
  t.strictSame(found, [[], [inDefault('Service', 'web')]]);
});

t.test('why: a Service waits 30 s for its pods, and a new one for a minute', async (t) => {
  const scene = await Scene.start(t);
  await serveWeb(scene);
  scene.nodes.stop();
  const outagesAt = async (ageMs: number, unreadyMs: number) => {
    scene.laterMs = ageMs;
    const lastTransitionTime = new Date(scene.context.nowMs - unreadyMs).toISOString();
    const status = { conditions: [{ type: 'Ready', status: 'False', lastTransitionTime }] };
    for (const { metadata } of scene.cluster.list('Pod'))
      await patch(scene, 'Pod', metadata.name, { status });
    await scene.cluster.pass(50);
    const conditions = [{ type: 'Available', status: 'False', lastTransitionTime }];
    await patch(scene, 'Deployment', 'web', { status: { conditions } });
    return outagesIn(scene);
  };
  t.strictSame(await outagesAt(50_000, 40_000), []);
  t.strictSame(await outagesAt(DAY_MS, 28_000), []);
  t.strictSame(await outagesAt(DAY_MS, 30_000), [inDefault('Service', 'web')]);
  t.match(scene.problems()[0], {
    subject: inDefault('Deployment', 'web'),
    reason: 'SlowStart',
    cause: /^Service default\/web has no ready pod: Pod \S+ is starting on node/,
    remedies: [{ command: /describe/ }],
  });
});

t.test('why: a Service without pods is an outage only if an Ingress sends to it', async (t) => {
  const scene = await Scene.start(t);
  await serveWeb(scene, { selector: { app: 'web2' } });
  scene.laterMs = DAY_MS;
  t.strictSame(outagesIn(scene), []);
  await create(scene, 'IngressClass', 'own', { spec: { controller: 'example.com/own' } });
  const defaultBackend = { service: { name: 'web', port: { number: 80 } } };
  await create(scene, 'Ingress', 'site', { spec: { ingressClassName: 'own', defaultBackend } });
  const outage = inDefault('Ingress', 'site');
  t.has(scene.problems()[0], { reason: 'SelectorMatchesNothing', outage });
});

t.test('why: kinds are named as in kubectl', async (t) => {
  const { client } = await Scene.start(t);
  const resolve = (kind: unknown) => resolveRef(client, { kind, name: 'x' });
  for (const kind of ['Deployment', 'deployments', 'deploy', 'deployments.apps', 'deploy.v1.apps'])
    t.strictSame(resolve(kind), inDefault('Deployment', 'x'), kind);
  t.strictSame(resolve('no'), { apiVersion: 'v1', kind: 'Node', name: 'x' });
  t.throws(() => resolve('servcie'), /did you mean service\?/);
  t.throws(() => resolve(7), /expected texts/);
});

t.test('why: a shell reads the words of a command back unchanged', async (t) => {
  const words = ["it's", '$HOME', '`echo a`', 'a b;c', '', '*', '~', '{"a":"\\n"}'];
  const printed = execFileSync('sh', ['-c', shell('printf', '%s\\n', ...words)], {
    encoding: 'utf8',
  });
  t.strictSame(printed.split('\n').slice(0, -1), words);
});

t.test('why: the leader, its absence, and too many elections', async (t) => {
  const scene = await Scene.start(t);
  const ask = (leader: string | undefined, reached: string) => {
    const members = ['a', 'b', 'c'].map((node): MemberStatus => {
      const state = { leader: node === leader, connected: reached.includes(node) };
      return { node, peer: node, role: 'voter', addresses: [], ready: 'True', ...state };
    });
    const known = leader === undefined ? undefined : { node: leader, peer: leader };
    const status = { node: 'a', leader: known, term: 7, quorum: known !== undefined, members };
    return explainLeader({ ...scene.context, status });
  };
  const text = 'b became leader in term 7: the connection to c broke';
  const elect = () =>
    scene.journal.record({ topic: 'election', subject: refTo('Node', undefined, 'b'), text });
  elect();
  t.has(ask('b', 'ab'), { severity: 'ok', cause: text });
  t.match(ask('a', 'ab').cause, /^a leads in term 7/);
  t.match(ask(undefined, 'a'), {
    reason: 'NoQuorum',
    cause: /1 of 3 voters.* b, c cannot be reached/,
  });
  t.equal(ask(undefined, 'ab').reason, 'Electing');
  for (let count = 0; count < 4; count++) elect();
  t.equal(ask('b', 'abc').reason, 'FrequentElections');
  scene.laterMs = 3_600_000;
  t.equal(ask('b', 'abc').reason, 'Elected');
});

t.test('why: a Service that selects nothing is an outage if it is exposed', async (t) => {
  const scene = await Scene.start(t);
  await serveWeb(scene);
  const selectors = { gone: { app: 'till' }, narrow: { app: 'web', tier: 'front' } };
  for (const type of ['ClusterIP', 'NodePort']) {
    for (const [name, selector] of Object.entries(selectors)) {
      const spec = { type, selector, ports: [{ port: 80 }] };
      await create(scene, 'Service', `${name}-${type.toLowerCase()}`, { spec });
    }
  }
  const outages = () => outagesIn(scene).map(({ name }) => name);
  t.strictSame(outages(), [], 'the pods of a new one may be yet to come');
  scene.laterMs = 120_000;
  t.strictSame(outages().sort(), ['gone-nodeport', 'narrow-nodeport']);
});
