/** Kustomizations in a real folder, built by the real program, and applied in virtual time. */

import { once } from 'node:events';
import { rename, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import t, { type Test } from 'tap';
import { MANIFEST_KIND, manifestsOf } from '../../../../agents/common/manifests/claims.ts';
import { createManifestsAgent } from '../../../../agents/node/manifests/manifests-agent.ts';
import { manifestName } from '../../../../agents/node/manifests/record.ts';
import { LiveKinds } from '../../../../src/api/custom/live-kinds.ts';
import { createVerbs } from '../../../../src/api/verbs/index.ts';
import { objectApiPort } from '../../../../src/extension/object-api-port.ts';
import { silentLogger as logger } from '../../../../src/lib/logger.ts';
import { allKinds } from '../../../../src/resources/registry.ts';
import { testdir } from '../../../support/testdir.ts';
import { until } from '../../../support/until.ts';
import { TestCluster } from '../../cluster/support.ts';
import { agentDeps } from '../common/agent-deps.ts';

const map = (name: string, value = 'one') =>
  `apiVersion: v1\nkind: ConfigMap\nmetadata: {name: ${name}}\ndata: {key: ${value}}\n`;
const SITE = 'site/kustomization.yaml';
const BASE = 'base/kustomization.yaml';
const OVERLAY = 'namePrefix: site-\nresources: [../base]\n';
const base = {
  'kustomization.yaml': 'resources: [a.yaml, b.yaml]',
  'a.yaml': map('a'),
  'b.yaml': map('b'),
};

t.setTimeout(0);
let remote: string | undefined;
const server = createServer(({ url }, answer) => {
  const body = url === '/remote.yaml' ? remote : undefined;
  answer.writeHead(body ? 200 : 404).end(body);
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
// Some builds of kubectl ask a server for its version before every command.
const config = JSON.stringify({
  clusters: [{ name: 'test', cluster: { server: origin } }],
  contexts: [{ name: 'test', context: { cluster: 'test' } }],
  'current-context': 'test',
});
const { KUBECONFIG } = process.env;
process.env['KUBECONFIG'] = `${testdir(t, { config })}/config`;
t.teardown(() => {
  server.close();
  if (KUBECONFIG === undefined) delete process.env['KUBECONFIG'];
  else process.env['KUBECONFIG'] = KUBECONFIG;
});

async function setUp(t: Test, manifests: object, outside: object = {}) {
  t.setTimeout(0);
  const root = `${testdir(t, { manifests, ...outside } as never)}/manifests`;
  const cluster = await TestCluster.start();
  const { client, store, clock, random } = cluster;
  const verbs = createVerbs({ store, kinds: allKinds, clock, random, logger }, {});
  const kinds = new LiveKinds({ store, builtIn: allKinds, logger });
  const objectApi = objectApiPort({ verbs, kinds, store });
  t.teardown(() => cluster.stop());
  const members = { get: (peer: string) => ({ peer, apiPort: undefined }) };
  const deps = { ...agentDeps(t, cluster, 'n1'), objectApi, members };
  await createManifestsAgent(deps, root).start();
  const status = (path: string) => manifestsOf(client).get({ name: manifestName(path) })?.status;
  const reach = (holds: () => unknown) =>
    until(() => cluster.pass(50).then(() => !!holds()), String(holds));
  const maps = () =>
    cluster
      .list('ConfigMap')
      .map(({ metadata, data }) => `${metadata.name}=${data?.['key']}`)
      .join(' ');
  return {
    root,
    cluster,
    status,
    reach,
    maps,
    write: (path: string, text: string) => writeFile(`${root}/${path}`, text),
    says: (path: string, message: RegExp) => reach(() => message.test(status(path)?.message ?? '')),
  };
}

t.test('kustomize: only the overlay is applied, and again when any input changes', async (t) => {
  const generator = '{name: env, envs: [.env], options: {disableNameSuffixHash: true}}';
  const { reach, maps, write, status } = await setUp(
    t,
    {
      base,
      'plain.yaml': map('plain'),
      unused: { 'kustomization.yaml': 'kind: Component\nresources: [c.yaml]', 'c.yaml': map('c') },
      site: {
        'kustomization.yaml': `namePrefix: site-\nresources: [../base, ../../far]\npatches: [{path: patch.yaml}]\nconfigMapGenerator: [${generator}]`,
        'patch.yaml': map('a', 'patched'),
        'unlisted.yaml': map('unlisted'),
        '.env': 'key=one',
      },
    },
    { far: { Kustomization: 'resources: [far.yaml]', 'far.yaml': map('far') } },
  );
  await reach(() => status(SITE)?.state === 'Applied');
  t.equal(maps(), 'plain=one site-a=patched site-b=one site-env=one site-far=one');
  t.match(status(BASE), { state: 'Skipped', message: `a part of ${SITE}` });
  await write('site/.env', 'key=two');
  await reach(() => maps().includes('env=two'));
  await write('../far/far.yaml', map('far', 'two'));
  await reach(() => maps().includes('far=two'));
  await write(BASE, 'resources: [a.yaml]');
  await reach(() => !maps().includes('site-b'));
  t.equal(maps(), 'plain=one site-a=patched site-env=two site-far=two');
});

t.test('kustomize: a failed build deletes nothing, and its base does not stand in', async (t) => {
  const broken = { base, site: { 'kustomization.yaml': `${OVERLAY}a: [` } };
  const { root, cluster, reach, maps, write, status, says } = await setUp(t, broken);
  await reach(() => status(SITE)?.state === 'Failed');
  await write(SITE, OVERLAY);
  await reach(() => status(SITE)?.state === 'Applied');
  for (const [path, text, message] of [
    ['base/a.yaml', '\n', /^\.\.\/base\/a.yaml is empty/],
    [SITE, OVERLAY.replace('base', 'bsae'), /bsae/],
  ] as const) {
    await write(path, text);
    await says(SITE, message);
    await cluster.pass(10_000);
    t.equal(maps(), 'site-a=one site-b=one');
  }
  await write('base/a.yaml', map('a'));
  await write('base/b.yaml', '# nothing');
  await rm(`${root}/site`, { recursive: true });
  await reach(() => status(SITE)?.state === 'Removed');
  t.equal(status(BASE)?.state, 'Skipped');
  await cluster.client.delete(MANIFEST_KIND, { name: manifestName(BASE) });
  await reach(() => status(BASE)?.state === 'Applied');
  t.equal(maps(), 'a=one site-a=one site-b=one');
});

t.test('kustomize: objects of single files pass over, and none is deleted', async (t) => {
  const files = { site: { 'a.yaml': map('a'), 'b.yaml': map('b') } };
  const { cluster, reach, write, status } = await setUp(t, files);
  await reach(() => ['a', 'b'].every((name) => status(`site/${name}.yaml`)?.state === 'Applied'));
  const uids = () => cluster.list('ConfigMap').map(({ metadata }) => metadata.uid);
  const before = uids();
  await write(SITE, 'resources: [a.yaml]');
  await reach(() => status(SITE)?.state === 'Applied' && !status('site/a.yaml'));
  await cluster.pass(10_000);
  t.strictSame(uids(), before);
  t.equal(status('site/b.yaml')?.state, 'Removed');
});

t.test('kustomize: a folder of 0.3.0 is applied file by file until its first build', async (t) => {
  const site = { 'kustomization.yaml': 'resources: [../base]\nnewField: 1' };
  const { root, cluster, reach, maps, write, status } = await setUp(
    t,
    { 'p.yaml': '# none' },
    {
      old: { base, site },
    },
  );
  await reach(() => status('p.yaml'));
  const [oldBase, oldSite] = [`old/${BASE}`, `old/${SITE}`];
  // As 0.3.0 left them. The copy of n0 keeps them until this node has the folder.
  for (const file of [oldBase, oldSite]) {
    const copies = [{ node: 'n0', checksum: '', modified: '', skipped: false }];
    await cluster.client.create(MANIFEST_KIND, {
      apiVersion: 'skein.io/v1',
      kind: 'Manifest',
      metadata: { name: manifestName(file) },
      status: { ...status('p.yaml'), file, state: 'Failed', copies },
    } as never);
  }
  await rename(`${root}/../old`, `${root}/old`);
  await reach(() => /newField/.test(status(oldSite)?.message ?? '') && maps() === 'a=one b=one');
  await write(`${oldSite}.skip`, '');
  await write('old/base/a.yaml', map('a', 'two'));
  await reach(() => status(oldSite)?.state === 'Skipped' && maps() === 'a=two b=one');
  const uids = () => cluster.list('ConfigMap').map(({ metadata }) => metadata.uid);
  const before = uids();
  await write(oldSite, 'resources: [../base]');
  await rm(`${root}/${oldSite}.skip`);
  await reach(() => status(oldSite)?.state === 'Applied' && !status('old/base/a.yaml'));
  await rm(`${root}/old/site`, { recursive: true });
  await reach(() => status(oldSite)?.copies.length === 1);
  await cluster.pass(10_000);
  t.equal(status('old/base/a.yaml'), undefined, 'there is no way back');
  t.strictSame(uids(), before);
});

t.test('kustomize: a paused file is not applied by way of its kustomization', async (t) => {
  const { root, reach, says, maps } = await setUp(t, { base: { ...base, 'a.yaml.skip': '' } });
  await says(BASE, /^a.yaml.skip cannot pause/);
  t.equal(maps(), '');
  await rm(`${root}/base/a.yaml.skip`);
  await reach(() => maps() === 'a=one b=one');
});

t.test('kustomize: a failed build is repeated without a change', async (t) => {
  const site = { 'kustomization.yaml': `resources: ["${origin}/remote.yaml"]` };
  const { reach, status, maps } = await setUp(t, { site });
  await reach(() => status(SITE)?.state === 'Failed');
  remote = map('remote');
  await reach(() => status(SITE)?.state === 'Applied');
  t.equal(maps(), 'remote=one');
});
