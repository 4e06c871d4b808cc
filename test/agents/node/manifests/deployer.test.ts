/** The deployers of two nodes against the real verbs, in virtual time. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { MANIFESTS } from '../../../../agents/common/identity.ts';
import { MANIFEST_KIND, manifestsOf } from '../../../../agents/common/manifests/claims.ts';
import { type CallableAgent, nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { Deployer } from '../../../../agents/node/manifests/deployer.ts';
import type { FolderFile } from '../../../../agents/node/manifests/folder-file.ts';
import { createManifestsAgent } from '../../../../agents/node/manifests/manifests-agent.ts';
import { LiveKinds } from '../../../../src/api/custom/live-kinds.ts';
import { createVerbs } from '../../../../src/api/verbs/index.ts';
import { objectApiPort } from '../../../../src/extension/object-api-port.ts';
import { invariant } from '../../../../src/lib/invariant.ts';
import { silentLogger as logger } from '../../../../src/lib/logger.ts';
import { CONFIRM_REMOVAL } from '../../../../src/resources/common/removal.ts';
import { allKinds } from '../../../../src/resources/registry.ts';
import { testdir } from '../../../support/testdir.ts';
import { FakeNodes, node, TestCluster } from '../../cluster/support.ts';
import { endJob, job } from '../../common/manifests/jobs.ts';
import { agentDeps, restartsOf } from '../common/agent-deps.ts';

const map = (name: string, value = 'one') =>
  `---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: ${name}}, data: {key: ${value}}}\n`;
const NAMESPACE = '---\n{apiVersion: v1, kind: Namespace, metadata: {name: shop}}\n';
const TILL =
  '---\n{apiVersion: example.com/v1, kind: Till, metadata: {name: t, namespace: shop}}\n';
const DEFINITION = `---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: tills.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Till, plural: tills}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
`;

async function setUp(t: Test) {
  const cluster = await TestCluster.start();
  const { client, store, clock, random } = cluster;
  await new FakeNodes(cluster).register(node('n1'), node('n2'));
  const verbs = createVerbs({ store, kinds: allKinds, clock, random, logger }, {});
  const kinds = new LiveKinds({ store, builtIn: allKinds, logger });
  const ports = {
    objectApi: objectApiPort({ verbs, kinds, store }),
    members: { get: (peer: string) => ({ peer, apiPort: undefined }) },
  };
  const deployers = new Map<string, CallableAgent<Deployer>>();
  const stop = async (name: string) => {
    await deployers.get(name)?.stop();
    deployers.delete(name);
  };
  t.teardown(() => Promise.all([stop('n1'), stop('n2')]).then(() => cluster.stop()));
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 50) {
      for (let turn = 0; turn < 3; turn++) await nextTurn();
      clock.advance(50);
    }
  };
  return {
    cluster,
    client,
    store,
    ports,
    pass,
    stop,
    /** Replaces the folder of a node, and starts its deployer if necessary. */
    async put(texts: Record<string, string>, on = 'n1', facts: Partial<FolderFile> = {}) {
      const modified = new Date(clock.nowMs()).toISOString();
      const files = Object.entries(texts).map(([path, text]) => ({
        path,
        modified,
        checksum: text,
        content: Buffer.from(text),
        skipped: false,
        ...facts,
      }));
      if (deployers.has(on)) deployers.get(on)?.current?.setFiles(files);
      else {
        const agent = nodeAgent(
          agentDeps(t, cluster, on),
          { name: 'manifests', account: MANIFESTS },
          (context) => new Deployer({ ...context, ...ports }, files),
        );
        deployers.set(on, agent);
        await agent.start();
      }
      await pass(2000);
    },
    async confirm(name: string, token: string | undefined) {
      const body = { metadata: { annotations: { [CONFIRM_REMOVAL]: token } } };
      await client.patch(MANIFEST_KIND, { name }, { type: 'merge', body });
    },
    status: (name: string) => manifestsOf(client).get({ name })?.status,
    stored: (name: string) => store.get(`/core/configmaps/default/${name}`)?.object,
  };
}

t.test('manifests: objects wait for definitions and namespaces of later files', async (t) => {
  const { put, status, store, pass } = await setUp(t);
  const secret = '---\n{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {a: b}}';
  await put({ 'a.yaml': TILL + secret, 'b.yaml': DEFINITION + NAMESPACE });
  t.has(status('a.yaml'), { state: 'Applied', message: '', node: 'n1' });
  t.ok(store.get('/example.com/tills/shop/t'));
  const revision = store.revision();
  await pass(20_000);
  t.equal(store.revision(), revision, 'nothing is written at rest');
});

t.test('manifests: drift and deletion are undone; fields of others stay', async (t) => {
  const { put, client, pass, stored } = await setUp(t);
  await put({ 'a.yaml': map('a') + map('b') });
  const body = { data: { key: 'edited', other: 'kept' } };
  await client.patch('ConfigMap', { namespace: 'default', name: 'a' }, { type: 'merge', body });
  await client.delete('ConfigMap', { namespace: 'default', name: 'b' });
  await pass(2000);
  t.has(stored('a'), { data: { key: 'one', other: 'kept' } });
  t.ok(stored('b'));
});

t.test(
  'manifests: pruning waits, survives a restart, and spares data and moved objects',
  async (t) => {
    const { put, pass, stored, status, stop, store } = await setUp(t);
    await put({ 'a.yaml': map('gone') + map('moved') + NAMESPACE });
    const { uid } = (stored('moved') as { metadata: { uid: string } }).metadata;
    const files = { 'b.yaml': map('moved', 'two'), 'a.yaml': '# nothing' };
    await put(files);
    t.ok(stored('gone'), 'the file may be incomplete');
    await stop('n1');
    await put(files);
    await pass(5000);
    t.notOk(stored('gone'));
    t.has(stored('moved'), { metadata: { uid }, data: { key: 'two' } });
    t.has(store.get('/core/namespaces//shop')?.object, { status: { phase: 'Active' } });
    t.match(status('a.yaml')?.message, /^never deleted automatically: .*shop$/);
  },
);

t.test(
  'manifests: a file that loses most objects is held, and a token confirms it once',
  async (t) => {
    const { put, pass, stored, status, confirm } = await setUp(t);
    const present = () => [...'abc'].filter(stored).join('');
    for (const [text, left] of [
      ['# nothing', ''],
      [map('a', 'cut'), 'a'],
      [map('a', 'cut'), 'a'],
    ] as const) {
      await put({ 'a.yaml': map('a') + map('b') + map('c') });
      await put({ 'a.yaml': text });
      await pass(6000);
      t.match(status('a.yaml'), {
        state: 'Failed',
        message: /^RemovalHeld: .*configmaps default\/c/,
      });
      t.equal(present(), 'abc');
      t.has(stored('a'), { data: { key: 'one' } });
      await confirm('a.yaml', status('a.yaml')?.message.split('=').at(-1));
      await pass(1000);
      t.strictSame([status('a.yaml')?.state, present()], ['Applied', left]);
    }
  },
);

t.test('manifests: a file that changes while it is applied prunes nothing', async (t) => {
  const { put, pass, stored, ports } = await setUp(t);
  const whole = { 'a.yaml': map('kept') + map('back') };
  await put(whole);
  const before = stored('back');
  await put({ 'a.yaml': map('kept') });
  // The pass that is due to prune waits here.
  const gate = Promise.withResolvers<void>();
  Object.defineProperty(ports.objectApi, 'pending', { value: gate.promise });
  await pass(5000);
  await put(whole);
  gate.resolve();
  await pass(2000);
  t.strictSame(stored('back'), before);
});

t.test(
  'manifests: pruning spares what the file still has, and repeats a failed deletion',
  async (t) => {
    const {
      put,
      pass,
      stored,
      status,
      ports: { objectApi },
    } = await setUp(t);
    await put({ 'a.yaml': map('kept') + map('gone') });
    const before = stored('kept');
    const { findByKey } = objectApi;
    objectApi.findByKey = () => ({ delete: () => Promise.reject(new Error('refused')) }) as never;
    await put({ 'a.yaml': map('kept') });
    await pass(5000);
    t.match(status('a.yaml')?.message, /^deleting \S+gone: refused$/);
    objectApi.findByKey = findByKey;
    await pass(10_000);
    t.strictSame([stored('kept'), stored('gone')], [before, undefined]);
  },
);

t.test('manifests: broken, skipped and removed files delete nothing', async (t) => {
  const { put, pass, stored, status, confirm } = await setUp(t);
  await put({ 'a.yaml': map('a') });
  await confirm('a.yaml', 'always');
  const pool = '{apiVersion: metallb.io/v1, kind: IPAddressPool, metadata: {name: web}}\n';
  for (const [text, message] of [
    ['', /empty/],
    ['a: [', /^line 1/],
    [map('b').replace(' data', ' daat'), /^ConfigMap b: .*daat/],
    [pool + map('c'), /^IPAddressPool web: .*use an AddressPool/],
  ] as const) {
    await put({ 'a.yaml': text });
    await pass(5000);
    t.match(status('a.yaml'), { state: 'Failed', message });
  }
  t.notOk(stored('c'), 'nothing of a refused change is applied');
  await put({ 'a.yaml': 'unread' }, 'n1', { content: new Error('it cannot be read') });
  await pass(5000);
  t.has(status('a.yaml'), { state: 'Failed', message: 'it cannot be read' });
  await put({ 'a.yaml': map('a', 'two') }, 'n1', { skipped: true });
  t.equal(status('a.yaml')?.state, 'Skipped');
  await put({});
  await pass(5000);
  t.equal(status('a.yaml')?.state, 'Removed');
  t.has(stored('a'), { data: { key: 'one' } });
});

t.test("manifests: the API's warnings are in the message", async (t) => {
  const { put, status } = await setUp(t);
  await put({ 'a.yaml': map('local-path-config') });
  t.match(status('a.yaml'), {
    state: 'Applied',
    message: /^warning: ConfigMap local-path-config: .*local-path-provisioner/,
  });
  await put({ 'a.yaml': map('local-path-config') + map('b') });
  t.match(status('a.yaml')?.message, /^warning: /, 'also for an object that is unchanged');
});

t.test('manifests: an object in two files stays with the first', async (t) => {
  const { put, stored, status } = await setUp(t);
  await put({ 'a.yaml': map('a'), 'b.yaml': map('a', 'two') });
  t.match(status('b.yaml'), { state: 'Failed', message: 'also in a.yaml' });
  t.has(stored('a'), { data: { key: 'one' } });
  await put({ 'b.yaml': map('a', 'two') });
  t.has(stored('a'), { data: { key: 'two' } });
});

t.test('manifests: the newest copy counts, and only an equal one stands in for it', async (t) => {
  const { put, stored, status, stop, client, pass } = await setUp(t);
  await put({ 'a.yaml': map('a', 'old') }, 'n2');
  await put({ 'a.yaml': map('a', 'new') });
  t.has(status('a.yaml'), { node: 'n1', message: 'an older copy on n2 is ignored' });
  await stop('n1');
  await client.updateStatus('Node', { ...node('n1'), status: { conditions: [] } });
  await pass(2000);
  t.has(stored('a'), { data: { key: 'new' } });
  await put({ 'a.yaml': map('a', 'new') }, 'n2', { modified: new Date(0).toISOString() });
  t.has(status('a.yaml'), { node: 'n2', state: 'Applied', message: '' });
});

t.test(
  'manifests: the rules of an aggregated ClusterRole are left to its controller',
  async (t) => {
    const { put, client, pass } = await setUp(t);
    const role = `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: all}
aggregationRule: {clusterRoleSelectors: [{matchLabels: {part: all}}]}
rules: []`;
    await put({ 'a.yaml': role });
    const rules = [{ apiGroups: [''], resources: ['pods'], verbs: ['get'] }];
    await client.patch('ClusterRole', { name: 'all' }, { type: 'merge', body: { rules } });
    await pass(2000);
    t.same((await client.get('ClusterRole', { name: 'all' })).rules, rules);
  },
);

t.test('manifests: a crash restarts the agent alone, which undoes drift again', async (t) => {
  const { cluster, client, ports, stored, status } = await setUp(t);
  const deps = agentDeps(t, cluster, 'n1');
  let hasBug = false;
  const { readBarrier } = ports.objectApi;
  ports.objectApi.readBarrier = (signal) => {
    const isHit = hasBug;
    hasBug = false;
    invariant(!isHit, 'a bug');
    return readBarrier(signal);
  };
  await nodeAgent(deps, { name: 'bystander' }, () => {}).start();
  await createManifestsAgent({ ...deps, ...ports }, testdir(t, { 'a.yaml': map('a') })).start();
  // Long in virtual time, as the folder and the parser take real time.
  const until = (what: string, holds: () => unknown) =>
    cluster.until(what, () => !!holds(), 900_000);
  await until('the file is applied', () => status('a.yaml')?.state === 'Applied');
  for (const crashes of [true, false]) {
    hasBug = crashes;
    await client.delete('ConfigMap', { namespace: 'default', name: 'a' });
    await until('the object is back', () => stored('a'));
    await cluster.pass(2000);
    t.strictSame(restartsOf(deps), { bystander: 0, manifests: 1 });
  }
});

t.test('manifests: a hold names the misspelt kind that causes it', async (t) => {
  const { put, pass, status } = await setUp(t);
  const text = map('a') + map('b') + map('c');
  await put({ 'a.yaml': text });
  await put({ 'a.yaml': text.replaceAll('ConfigMap', 'Configmap') });
  await pass(6000);
  t.match(status('a.yaml')?.message, /^RemovalHeld: v1 has no kind Configmap, and the change/);
});

t.test('manifests: a file is Pending while a hook runs, and prunes only after it', async (t) => {
  const { put, pass, client, status, stored } = await setUp(t);
  await put({ 'a.yaml': map('a') + map('b') + map('old') });
  await put({ 'a.yaml': map('a', 'two') + map('b') + job('migrate', 'PreSync') });
  await pass(6000);
  t.match(status('a.yaml'), { state: 'Pending', message: /^Job migrate: it has not completed/ });
  t.has([stored('a'), stored('old')], [{ data: { key: 'one' } }, { kind: 'ConfigMap' }]);
  await endJob(client, { namespace: 'default', name: 'migrate' });
  await pass(2000);
  t.has([status('a.yaml'), stored('a')], [{ state: 'Applied' }, { data: { key: 'two' } }]);
  t.notOk(stored('old'));
});
