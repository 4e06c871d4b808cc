import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import t, { type Test } from 'tap';
import {
  cycleIn,
  findViolations,
  importsIn,
  MAY_IMPORT,
  ownApiCallIn,
  rawRequestIn,
  wayOutIn,
  whyForbidden,
  whyPackageForbidden,
} from '../../scripts/lib/layering.ts';
import { readSurfaces, whyPrivate } from '../../scripts/lib/surfaces.ts';

t.test('layering: imports go up the list, never down', async (t) => {
  t.equal(whyForbidden('src/store/state.ts', 'src/consensus/types.ts'), undefined);
  t.match(whyForbidden('src/consensus/wal.ts', 'src/store/state.ts'), 'may not import');
  t.match(whyForbidden('src/api/verbs/get.ts', 'src/client/types.ts'), 'may not import');
  t.match(whyForbidden('raft/log.ts', 'src/lib/invariant.ts'), 'may not import');
});

t.test('layering: a request between nodes is a declared message', async (t) => {
  for (const code of ['mesh.serve(NAME, answer)', 'this.#mesh\n  .request(peer, NAME)']) {
    t.match(rawRequestIn('src/node/a.ts', code), { why: /declare a message/ });
    t.equal(rawRequestIn('src/actors/messages/inbox.ts', code), undefined);
  }
  t.equal(rawRequestIn('src/node/a.ts', 'askPeer(mesh, NAME, { peer })'), undefined);
});

t.test('layering: no agent imports another, but both import what they share', async (t) => {
  const scheduler = 'agents/cluster/scheduler/decide-placement.ts';
  t.match(whyForbidden(scheduler, 'agents/cluster/deployment/decide-deployment.ts'), 'no agent');
  t.match(whyForbidden(scheduler, 'agents/node/pods/ports.ts'), 'agents/common');
  t.match(whyForbidden('agents/node/dns/a.ts', 'agents/cluster/common/pods.ts'), 'agents/common');
  t.match(whyForbidden('agents/common/a.ts', 'agents/cluster/common/pods.ts'), 'agents/common');
  t.equal(whyForbidden(scheduler, 'agents/common/routing/model.ts'), undefined);
  t.match(whyForbidden(scheduler, 'agents/cluster/index.ts'), 'no agent');
  t.match(whyForbidden('agents/cluster/common/pods.ts', scheduler), 'no agent');
  t.equal(whyForbidden(scheduler, 'agents/cluster/common/pods.ts'), undefined);
  t.equal(whyForbidden(scheduler, 'agents/cluster/scheduler/filters.ts'), undefined);
});

t.test(
  "layering: only the runtimes' folder knows an adapter, and none knows the other",
  async (t) => {
    const runtime = 'agents/node/pods/runtime';
    const [docker, containerd] = [`${runtime}/docker/a.ts`, `${runtime}/containerd/images/b.ts`];
    for (const file of [
      'src/host/cleanup.ts',
      'agents/node/pods/kubelet.ts',
      'agents/node/index.ts',
    ]) {
      t.match(whyForbidden(file, docker), 'reach docker through');
      t.match(whyForbidden(file, containerd), 'reach containerd through');
      t.match(whyPackageForbidden(file, 'dockerode'), 'reach docker through');
      t.equal(whyForbidden(file, `${runtime}/open-runtime.ts`), undefined);
    }
    t.match(whyForbidden(docker, containerd), 'both adapters');
    t.match(whyForbidden(containerd, docker), 'both adapters');
    t.match(whyPackageForbidden(containerd, 'dockerode'), 'both adapters');
    t.equal(whyPackageForbidden(docker, 'dockerode'), undefined);
    t.equal(whyForbidden(`${runtime}/open-runtime.ts`, containerd), undefined);
  },
);

t.test('layering: nothing imports the module that composes it', async (t) => {
  t.match(whyForbidden('src/api/verbs/get.ts', 'src/cli/main.ts'), 'composes');
  t.equal(whyForbidden('src/cli/main.ts', 'src/node/node.ts'), undefined);
  t.match(whyForbidden('src/cli/main.ts', 'test/support/lab.ts'), 'may not import');
});

t.test(
  'layering: only the list imports a feature, and only the entry point the list',
  async (t) => {
    const [list, charts] = ['src/features/index.ts', 'src/features/charts'];
    t.equal(whyForbidden('src/cli/main.ts', list), undefined);
    t.match(whyForbidden('src/node/node.ts', list), 'only src/cli/main.ts');
    t.match(whyForbidden(`${charts}/feature.ts`, list), 'only src/cli/main.ts');
    t.equal(whyForbidden(list, `${charts}/feature.ts`), undefined);
    for (const file of [list, 'src/cli/main.ts', 'agents/cluster/index.ts'])
      t.equal(whyForbidden(file, `${charts}/index.ts`), 'the core imports no feature');
  },
);

t.test('layering: a feature imports only the index.ts of a feature that it needs', async (t) => {
  const [file, charts] = ['src/features/fleet/cluster/a.ts', 'src/features/charts'];
  t.equal(whyForbidden(file, 'src/features/fleet/kinds/site.ts'), undefined);
  t.match(whyForbidden(file, `${charts}/index.ts`), 'add charts to the needs');
  t.equal(whyForbidden(file, `${charts}/index.ts`, ['charts']), undefined);
  t.match(whyForbidden(file, `${charts}/kinds/helm-chart.ts`, ['charts']), 'from its index.ts');
});

t.test('layering: folders do not import each other in cycles', async (t) => {
  const imports = (...pairs: readonly string[]) =>
    pairs.map((pair) => {
      const [file = '', target = ''] = pair.split(' ');
      return { file, target };
    });
  const chain = imports('src/api/a/x.ts src/api/b/y.ts', 'src/api/b/deep/z.ts src/api/c/x.ts');
  t.equal(cycleIn(chain), undefined);
  const back = imports('src/api/c/w.ts src/api/a/v.ts');
  t.strictSame(cycleIn([...chain, ...back]), [...chain, ...back]);
  const throughParent = imports(
    'src/api/a/x.ts src/api/types.ts',
    'src/api/types.ts src/api/a/y.ts',
  );
  t.strictSame(cycleIn(throughParent), throughParent, 'nor a folder and a file beside it');
  const layered = imports('src/api/index.ts src/api/a/x.ts', 'src/api/a/x.ts src/api/types.ts');
  t.equal(cycleIn(layered), undefined, 'one file may be above a folder and another below');
});

t.test(
  'layering: cycles of types, misplaced packages and unused permissions are found',
  async (t) => {
    const files = {
      'src/lib/a.ts': "import type { B } from './b.ts';",
      'src/store/c.ts': "import type { D } from './deep/d.ts';",
      'src/store/deep/d.ts': "export type { C } from '../c.ts';",
      'src/mesh/e.ts': "import { tcp } from '@libp2p/tcp';",
      'src/node/f.ts': "import { tcp } from '@libp2p/tcp';",
      'src/encryption/g.ts': "import { a } from '../lib/a.ts';",
      'raft/h.ts': "import { join } from 'node:path';",
      'src/console/i.tsx': "import { a } from '../contracts/a.ts';",
      'src/console/j.tsx': "import type { A } from '../contracts/a.ts';",
      'src/console/k.ts': "import { join } from 'node:path';",
    };
    const root = await repositoryOf(t, files);
    const found = (await findViolations(root)).map(({ file }) => file);
    t.same(found.filter((file) => file in files).sort(), [
      'raft/h.ts',
      'src/console/i.tsx',
      'src/console/k.ts',
      'src/node/f.ts',
      'src/store/c.ts',
      'src/store/deep/d.ts',
    ]);
    t.same([found.includes('src/control'), found.includes('src/encryption')], [true, false]);
  },
);

t.test(
  'layering: the table in docs/dev/code-layout.md is MAY_IMPORT, and points upwards',
  async (t) => {
    const page = await readFile(new URL('../../docs/dev/code-layout.md', import.meta.url), 'utf8');
    const short = (layer: string) => layer.replace('src/', '');
    const above = new Set<string>();
    for (const [, layer = '', cell = ''] of page.matchAll(
      /^\| \[?(raft|agents|src\/[\w/-]+)\/ .*\| ([^|]*?) *\|$/gm,
    )) {
      const listed =
        cell === 'everything above'
          ? [...above]
          : cell.split(', ').filter((name) => name !== 'nothing');
      t.same(listed.sort(), MAY_IMPORT[layer]?.map(short).sort(), layer);
      t.ok(
        listed.every((name) => above.has(name)),
        `${layer} imports only from rows above it`,
      );
      above.add(short(layer));
    }
    t.same([...above].sort(), Object.keys(MAY_IMPORT).map(short).sort());
  },
);

t.test('layering: a command calls the API only through the shared client', async (t) => {
  for (const code of [
    "runCommand('kubectl', words)",
    "askKubectl(flags, 'get', '--raw', path)",
    "import { request } from 'node:https';",
    'await fetch(url)',
  ]) {
    t.ok(ownApiCallIn('src/features/fleet/cli/status.ts', code), code);
    t.equal(ownApiCallIn('src/cli/api/kubectl.ts', code), undefined);
  }
  t.equal(ownApiCallIn('src/cli/why.ts', "shell('kubectl', 'uncordon')"), undefined, 'a remedy');
});

t.test('layering: only the outbound client and the listed files open connections', async (t) => {
  const file = 'src/features/alerts/cluster/endpoint.ts';
  for (const code of [
    "import https from 'node:https';",
    "import * as tls from 'node:tls';",
    "import {\n  type Server,\n  request as send,\n} from 'node:https';",
    "import { isIP, connect } from 'node:net';",
    "const { connect } = await import('node:http2');",
    'http.get(url);',
    'await fetch(url);',
    "import { Agent } from 'undici';",
    'new WebSocket(url);',
    "runCommand('curl', [url]);",
  ]) {
    t.match(wayOutIn(file, code), { why: 'use the client in src/lib/outbound/' }, code);
    t.equal(wayOutIn('src/lib/outbound/exchange.ts', code), undefined);
    t.equal(wayOutIn('src/control/client.ts', code), undefined);
  }
  for (const code of [
    "import type { Agent } from 'node:http';",
    "import { type Agent, createServer } from 'node:https';",
    "import { get } from './a.ts';\nimport { isIP } from 'node:net';",
    'await this.#fetch(name);',
  ]) {
    t.equal(wayOutIn(file, code), undefined, code);
    t.match(wayOutIn('src/control/client.ts', code), { why: 'unused' });
  }
});

t.test('layering: a cycle among the scripts is found', async (t) => {
  const root = await mkdtemp(join(tmpdir(), 'skein-layering-'));
  t.teardown(() => rm(root, { recursive: true }));
  await mkdir(join(root, 'scripts/lib'), { recursive: true });
  await writeFile(join(root, 'scripts/a.ts'), "import { b } from './lib/b.ts';");
  await writeFile(join(root, 'scripts/lib/b.ts'), "import type { A } from '../a.ts';");
  const cycle = (await findViolations(root)).filter(({ why }) => why.startsWith('import cycle'));
  t.strictSame(cycle.map(({ file }) => file).sort(), ['scripts/a.ts', 'scripts/lib/b.ts']);
});

t.test('layering: a feature imports only the public surface of a core folder', async (t) => {
  const membership = (file: string) => `'../../membership/${file}'`;
  const cases: readonly (readonly [code: string, why?: string])[] = [
    [`import { anything } from ${membership('open.ts')};`],
    [`await import(${membership('open.ts')});`],
    [`import { a } from ${membership('library/a.ts')};`],
    [`import {\n  read as get,\n  type Record,\n} from ${membership('members.ts')};`],
    [`import { a } from ${membership('join.ts')};`, 'not in src/membership/public.json'],
    [`import type { A } from ${membership('join.ts')};`, 'not in src/membership/public.json'],
    [`await import(${membership('join.ts')});`, 'not in src/membership/public.json'],
    [`import { a } from ${membership('library/deep/a.ts')};`, 'not in src/membership/public.json'],
    ["import { a } from '../../../agents/node/dns/a.ts';", 'not in agents/node/public.json'],
    [`import { read, write } from ${membership('members.ts')};`, 'of this file, not write'],
    [`import { read, /* new */ write } from ${membership('members.ts')};`, 'not write'],
    [`export { write as read } from ${membership('members.ts')};`, 'of this file, not write'],
    [`import * as members from ${membership('members.ts')};`, 'import by name'],
    [`await import(${membership('members.ts')});`, 'import by name'],
  ];
  const fileOf = (index: number) => `src/features/alerts/case-${index}.ts`;
  const root = await repositoryOf(t, {
    'src/membership/public.json': JSON.stringify({
      'open.ts': 'everything in this file',
      'library/*': 'a library',
      'members.ts': { offers: 'reads records', only: ['read', 'Record'] },
    }),
    'src/node/node.ts': "import { a } from '../membership/join.ts';",
    ...Object.fromEntries(cases.map(([code], index) => [fileOf(index), code])),
  });
  const violations = await findViolations(root);
  const whyOf = (path: string) => violations.find(({ file }) => file === path)?.why;
  for (const [index, [code, why]] of cases.entries()) {
    if (why === undefined) t.equal(whyOf(fileOf(index)), undefined, code);
    else t.match(whyOf(fileOf(index)), why, code);
  }
  t.equal(whyOf('src/node/node.ts'), undefined, 'the surfaces do not bind the core');
});

t.test('layering: a surface lists only what exists and what a feature imports', async (t) => {
  const surface = 'src/store/public.json';
  const root = await repositoryOf(t, {
    [surface]: JSON.stringify({
      'keys.ts': { offers: 'keys', only: ['objectKey', 'parseKey'] },
      'state.ts': 'only the core imports this',
      'gone.ts': 'a file that was renamed',
      'gone/*': 'a folder that was renamed',
    }),
    'src/store/keys.ts': '',
    'src/store/state.ts': '',
    'src/api/a.ts': "import { a } from '../store/state.ts';",
    'src/features/alerts/a.ts': "import { objectKey } from '../../store/keys.ts';",
  });
  const stale = (await findViolations(root)).filter(({ file }) => file === surface);
  t.strictSame(
    stale.map(({ imports, why }) => `${imports}: ${why.split(':')[0]}`),
    [
      'keys.ts: no feature imports parseKey',
      'state.ts: no feature imports this',
      'gone.ts: this does not exist',
      'gone/*: this does not exist',
    ],
  );
  await writeFile(join(root, surface), JSON.stringify({ 'keys.ts': '' }));
  await t.rejects(findViolations(root), /src\/store\/public\.json: .*say what the entry offers/);
});

t.test('layering: the example feature of the manual keeps to the surfaces', async (t) => {
  const root = join(import.meta.dirname, '../..');
  const page = await readFile(join(root, 'docs/dev/extending.md'), 'utf8');
  const blocks = page.matchAll(/^```ts\n\/\/ (src\/features\/\S+)\n(.*?)^```$/gms);
  const imports = [...blocks]
    .flatMap(([, file = '', text = '']) =>
      importsIn(text)
        .filter(({ specifier }) => specifier.startsWith('.'))
        .map(({ specifier, statement }) => ({ target: join(dirname(file), specifier), statement })),
    )
    .filter(({ target }) => !target.startsWith('src/features/'));
  t.ok(imports.length > 0, 'the page has an example');
  const surfaces = await readSurfaces(root);
  for (const one of imports) t.equal(whyPrivate(surfaces, one), undefined, one.target);
});

/** Writes `files` into a directory that is removed after the test, and returns the directory. */
async function repositoryOf(t: Test, files: Readonly<Record<string, string>>): Promise<string> {
  const root = await mkdtemp(join(tmpdir(), 'skein-layering-'));
  t.teardown(() => rm(root, { recursive: true }));
  for (const [file, text] of Object.entries(files)) {
    await mkdir(dirname(join(root, file)), { recursive: true });
    await writeFile(join(root, file), text);
  }
  return root;
}
