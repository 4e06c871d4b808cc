/** Every kind through every verb, over HTTPS, in every version that it is served in. */

import type { IncomingMessage } from 'node:http';
import { createInterface } from 'node:readline';
import t, { type Test } from 'tap';
import { statusParts } from '../../../src/resources/common/declare-kind.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import type { ResourceKind } from '../../../src/resources/types.ts';
import { type Harness, startServer } from './harness.ts';
import { SAMPLES } from './samples.ts';

const MERGE = { 'Content-Type': 'application/merge-patch+json' };
const STRATEGIC = { 'Content-Type': 'application/strategic-merge-patch+json' };
const TABLE = { Accept: 'application/json;as=Table;v=v1;g=meta.k8s.io' };
const SELECTED = 'labelSelector=walk%3Dyes';

const VERBS = 'create delete deletecollection get list patch update watch'.split(' ');

type Version = { readonly group: string; readonly version: string };
type DiscoveredResource = { readonly name: string; readonly verbs: readonly string[] };
type Walker = {
  readonly t: Test;
  readonly server: Harness;
  readonly kind: ResourceKind;
  readonly name: string;
};

function collectionOf(kind: ResourceKind, { group, version }: Version = kind): string {
  const root = group === '' ? `/api/${version}` : `/apis/${group}/${version}`;
  return `${root}${kind.namespaced ? '/namespaces/default' : ''}/${kind.plural}`;
}

async function create({ t, server, kind, name }: Walker): Promise<void> {
  const metadata = { name, labels: { walk: 'yes' } };
  const body = { ...SAMPLES[kind.kind], metadata };
  const made = await server.ask(collectionOf(kind), { method: 'POST', body });
  t.equal(made.code, 201, made.text.slice(0, 500));
}

/** Discovery lists the kind, its verbs and its status subresource. */
async function discover({ t, server, kind }: Walker): Promise<void> {
  const { group, version, plural, hasStatus } = kind;
  const root = group === '' ? `/api/${version}` : `/apis/${group}/${version}`;
  const { resources } = (await server.ask(root)).body as { resources: DiscoveredResource[] };
  const verbsOf = (name: string) => resources.find((one) => one.name === name)?.verbs ?? [];
  const isThere = (verb: string) => verb !== 'deletecollection' || kind.deletedSingly !== true;
  t.strictSame([...verbsOf(plural)].sort(), VERBS.filter(isThere));
  const status = hasStatus ? ['get', 'patch', 'update'] : [];
  t.strictSame([...verbsOf(`${plural}/status`)].sort(), status);
}

/** Reads, changes and patches; each change is one event. */
async function change({ t, server, kind, name }: Walker): Promise<void> {
  const all = collectionOf(kind);
  const one = `${all}/${name}`;
  const read = await server.ask(one);
  t.match(read, { code: 200, body: { kind: kind.kind, metadata: { name } } });
  const listed = await server.ask(`${all}?${SELECTED}`);
  t.match(listed.body, { kind: kind.listKind, items: [{ metadata: { name } }] });
  const everywhere = all.replace('/namespaces/default/', '/');
  t.same((await server.ask(`${everywhere}?${SELECTED}`)).body.items, listed.body.items);
  const { metadata } = read.body;
  const noted = { ...metadata, annotations: { ...metadata.annotations, put: 'yes' } };
  const put = await server.ask(one, { method: 'PUT', body: { ...read.body, metadata: noted } });
  t.match(put, { code: 200, body: { metadata: { annotations: { put: 'yes' } } } });
  for (const headers of [MERGE, STRATEGIC]) {
    const value = headers['Content-Type'];
    const body = { metadata: { annotations: { patched: value } } };
    const patched = await server.ask(one, { method: 'PATCH', body, headers });
    t.match(patched, { code: 200, body: { metadata: { annotations: { patched: value } } } });
  }
  const table = await server.ask(`${all}?${SELECTED}`, { headers: TABLE });
  const { columnDefinitions, rows } = table.body;
  t.equal(rows[0].cells.length, columnDefinitions.length, 'a cell for each column');
}

async function changeStatus({ t, server, kind, name }: Walker): Promise<void> {
  if (!kind.hasStatus) return;
  const status = `${collectionOf(kind)}/${name}/status`;
  const body = { metadata: { annotations: { status: 'patched' } } };
  const patched = await server.ask(status, { method: 'PATCH', body, headers: MERGE });
  const isWritten = statusParts(kind).includes('annotations');
  t.equal(patched.code, 200);
  t.equal(patched.body.metadata.annotations?.status, isWritten ? 'patched' : undefined);
  const read = await server.ask(status);
  t.equal(read.code, 200);
  const put = await server.ask(status, { method: 'PUT', body: read.body });
  t.equal(put.code, 200, put.text.slice(0, 500));
}

/** An object read in a version can be written back in it without a change. */
async function readEverywhere({ t, server, kind, name }: Walker): Promise<void> {
  const before = await server.ask(`${collectionOf(kind)}/${name}`);
  for (const served of kind.served) {
    const path = `${collectionOf(kind, served)}/${name}`;
    const read = await server.ask(path);
    const { group, version } = served;
    t.match(read, { code: 200, body: { apiVersion: group ? `${group}/${version}` : version } });
    const put = await server.ask(path, { method: 'PUT', body: read.body });
    t.equal(put.code, 200, put.text.slice(0, 500));
  }
  const after = await server.ask(`${collectionOf(kind)}/${name}`);
  t.same(after.body, before.body, 'nothing was lost in any version');
}

/** Removes whatever keeps an object that is on its way out: its keepers do not run here. */
async function release({ server, kind, name }: Walker): Promise<void> {
  const one = `${collectionOf(kind)}/${name}`;
  const left = await server.ask(one);
  if (left.code !== 200) return;
  if (kind.kind === 'Namespace') {
    const body = { ...left.body, spec: { finalizers: [] } };
    await server.ask(`${one}/finalize`, { method: 'PUT', body });
  } else {
    await server.ask(one, {
      method: 'PATCH',
      body: { metadata: { finalizers: null } },
      headers: MERGE,
    });
  }
}

/** The types of all events until the object is gone. */
async function eventTypes(stream: IncomingMessage): Promise<string[]> {
  const types: string[] = [];
  for await (const line of createInterface({ input: stream })) {
    types.push(JSON.parse(line).type);
    if (types.at(-1) === 'DELETED') break;
  }
  stream.destroy();
  return types;
}

async function walk(walker: Walker): Promise<void> {
  const { t, server, kind, name } = walker;
  await discover(walker);
  const all = collectionOf(kind);
  const { resourceVersion } = (await server.ask(all)).body.metadata;
  const watch = `${all}?watch=true&${SELECTED}&resourceVersion=${resourceVersion}`;
  const events = eventTypes(await server.open(watch));
  await create(walker);
  await change(walker);
  await changeStatus(walker);
  await readEverywhere(walker);
  const gone = await server.ask(`${all}/${name}`, { method: 'DELETE' });
  t.equal(gone.code, 200, gone.text.slice(0, 500));
  await release(walker);
  t.equal((await server.ask(`${all}/${name}`)).code, 404);
  const types = await events;
  t.equal(types[0], 'ADDED');
  t.ok(types.slice(1, -1).every((type) => type === 'MODIFIED') && types.length >= 5, `${types}`);
  if (kind.deletedSingly === true) {
    t.equal((await server.ask(all, { method: 'DELETE' })).code, 405);
    return;
  }
  await create(walker);
  const cleared = await server.ask(`${all}?${SELECTED}`, { method: 'DELETE' });
  t.equal(cleared.code, 200, cleared.text.slice(0, 500));
  await release(walker);
  t.same((await server.ask(`${all}?${SELECTED}`)).body.items, []);
}

t.test('every kind: has a sample', async (t) => {
  const missing = allKinds.filter(
    ({ kind, writesRefused }) => writesRefused === undefined && SAMPLES[kind] === undefined,
  );
  t.same(
    missing.map(({ kind }) => kind),
    [],
    'see samples.ts',
  );
});

const walked = await startServer(t);
await walked.createNamespace();
for (const kind of allKinds) {
  const sample = SAMPLES[kind.kind] as { metadata?: { name: string } } | undefined;
  if (sample === undefined || kind.writesRefused !== undefined) continue;
  const name = sample.metadata?.name ?? 'walk';
  t.test(`every kind: ${kind.kind} goes through every verb and version`, async (t) => {
    await walk({ t, server: walked, kind, name });
  });
}

t.test('every kind: kubectl applies, lists and describes it', { timeout: 0 }, async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const kinds = allKinds.filter(({ kind }) => SAMPLES[kind] !== undefined && kind !== 'Event');
  const items = kinds.map(({ group, version, kind }) => ({
    apiVersion: group === '' ? version : `${group}/${version}`,
    kind,
    metadata: { name: 'walk' },
    ...SAMPLES[kind],
  }));
  const list = { apiVersion: 'v1', kind: 'List', items };
  const stdin = JSON.stringify(list);
  const applied = await server.kubectl(['apply', '-f', '-'], { stdin });
  t.equal(applied.code, 0, applied.stderr);
  const revision = server.store.revision();
  t.equal((await server.kubectl(['apply', '-f', '-'], { stdin })).code, 0);
  t.equal(server.store.revision(), revision, 'applying again writes nothing');
  const names = kinds.map(({ group, plural }) => (group === '' ? plural : `${plural}.${group}`));
  const shown = await server.kubectl(['get', names.join(','), '-o', 'wide']);
  t.equal(shown.code, 0, shown.stderr);
  const ingress = await server.kubectl(['get', 'ingresses', '-o', 'name']);
  t.equal(ingress.stdout, 'ingress.networking.k8s.io/walk\n', 'the group of today is meant');
  const described = await server.kubectl(['describe', names.join(',')]);
  t.equal(described.code, 0, described.stderr);
});

t.test('component statuses: are computed on read, and cannot be written', async (t) => {
  const server = await startServer(t);
  const { stdout } = await server.kubectl(['get', 'cs']);
  t.match(stdout, /^NAME +STATUS +MESSAGE +ERROR\ncontroller-manager +Healthy +ok/);
  const one = '/api/v1/componentstatuses/scheduler';
  t.match(await server.ask(one), { code: 200, body: { conditions: [{ type: 'Healthy' }] } });
  t.equal((await server.ask('/api/v1/componentstatuses/moon')).code, 404);
  t.equal((await server.ask(one, { method: 'DELETE' })).code, 405);
  t.equal((await server.ask('/api/v1/componentstatuses?watch=true')).code, 405);
});
