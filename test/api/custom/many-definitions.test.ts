/**
 * The cost of many large CustomResourceDefinitions follows their changes, not their number:
 * measured by the text that is parsed.
 */

import t from 'tap';
import { sampleDefinitions, sampleObject } from '../../../scripts/lib/sample-definitions.ts';
import { LiveKinds } from '../../../src/api/custom/live-kinds.ts';
import { DEFINITIONS } from '../../../src/api/custom/outline.ts';
import { fixedKinds, KindCatalog } from '../../../src/api/discovery/catalog.ts';
import type { Document } from '../../../src/api/discovery/documents.ts';
import { OpenApiDocuments } from '../../../src/api/openapi/documents.ts';
import type { KindMap, KindName } from '../../../src/client/types.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import { TestCluster } from '../../agents/cluster/support.ts';
import { putDefaultPolicy } from '../../support/default-policy.ts';
import { createLocalStore } from '../../support/local-store.ts';
import { charactersParsed, objectsRead } from '../../support/reading-cost.ts';
import { putDefinitions } from '../../support/stored-definitions.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const definitions = sampleDefinitions({ count: 40, bytesMax: 100_000 });
const textOf = (value: unknown) => JSON.stringify(value).length;
const WHOLE = textOf(definitions);

t.test('many definitions: only a changed one is read', async (t) => {
  const store = createLocalStore();
  const [first, ...others] = definitions;
  if (first === undefined) throw new Error('there are definitions');
  await putDefinitions(store, others);
  const live = new LiveKinds({ store, builtIn: allKinds, logger: silentLogger });
  const catalog = new KindCatalog(live);
  const { group, names, versions } = first.spec;
  const find = () => catalog.find(group, versions[0]?.name ?? '', names.plural);
  t.equal(find(), undefined);
  const more = await charactersParsed(async () => {
    await putDefinitions(store, [first]);
    t.match(find()?.kind, { kind: names.kind });
  });
  t.ok(more < 2 * textOf(first), 'one more has its own text parsed once');
  const less = await charactersParsed(async () => {
    const key = `${DEFINITIONS}/${first.metadata.name}`;
    await store.transact({ checks: [], operations: [{ op: 'delete', key }] });
    t.equal(find(), undefined);
  });
  t.equal(less, 0, 'one less has nothing parsed');
  const served = others.flatMap(({ spec }) => spec.versions);
  t.equal(live.kinds().length, allKinds.length + served.length, 'the others are all there');
});

t.test(
  'many definitions: documents are written on demand, and expire with their kinds',
  async (t) => {
    const store = createLocalStore();
    const clock = new VirtualClock();
    await putDefinitions(store, definitions);
    const live = new LiveKinds({ store, builtIn: allKinds, logger: silentLogger });
    const documents = new OpenApiDocuments(new KindCatalog(live), '0', clock);
    const body = async (document: Promise<Document | undefined>) =>
      JSON.parse((await document)?.bytes.toString() ?? '{}');
    // Every server parses these once.
    t.ok(live.kinds().length > allKinds.length);
    await new OpenApiDocuments(new KindCatalog(fixedKinds(allKinds)), '0', clock).index();
    let paths: Record<string, { serverRelativeURL: string }> = {};
    const looked = await charactersParsed(async () => {
      paths = (await body(documents.index())).paths;
    });
    t.ok(looked < WHOLE / 20, 'the index looks into no schema');
    const [first] = definitions;
    if (first === undefined) throw new Error('there are definitions');
    const { group, names, versions } = first.spec;
    const name = `apis/${group}/v1`;
    const schemaName = `${group.split('.').reverse().join('.')}.v1.${names.kind}`;
    const document = await documents.groupVersion(name);
    t.equal(paths[name]?.serverRelativeURL, `/openapi/v3/${name}?hash=${document?.etag}`);
    const { components } = JSON.parse(document?.bytes.toString() ?? '');
    const { spec } = versions[0]?.schema?.openAPIV3Schema?.properties ?? {};
    t.same(components.schemas[schemaName].properties.spec, spec);
    const { definitions: inV2 } = await body(documents.v2());
    t.ok(inV2[schemaName] && inV2['io.k8s.api.core.v1.Pod'], 'version 2 has all kinds');

    const key = `${DEFINITIONS}/${first.metadata.name}`;
    await store.transact({ checks: [], operations: [{ op: 'delete', key }] });
    const after = await documents.groupVersion(name);
    t.not(after?.etag, document?.etag, 'its group has another document');
    t.notOk(JSON.parse(after?.bytes.toString() ?? '').components.schemas[schemaName]);
    t.equal(documents.held, 2, 'which has replaced the earlier one');
    clock.advance(300_000);
    clock.advance(300_000);
    t.equal(documents.held, 0, 'nobody has asked for them lately');
  },
);

t.test('many definitions: a new leader has them ready, and serves their objects', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  await putDefaultPolicy(cluster.store);
  await putDefinitions(cluster.store, definitions);
  await cluster.warmUp();
  const parsed = await charactersParsed(async () => {
    await cluster.lead('custom-resources', 'namespace', 'quota', 'garbage-collector');
    await cluster.pass(100);
  });
  t.ok(parsed < WHOLE / 5, `${parsed} of ${WHOLE} characters were parsed again`);
  const [largest] = definitions.toSorted((a, b) => textOf(b) - textOf(a));
  if (largest === undefined) throw new Error('there are definitions');
  const name = largest.metadata.name as KindName;
  const object = sampleObject(largest, 'one') as KindMap[KindName];
  await cluster.client.create(name, object);
  await cluster.client.delete('CustomResourceDefinition', { name });
  // In real time: a large definition may be validated by the worker thread.
  await waitUntil('the definition and its object to be gone', async () => {
    await cluster.pass(100);
    return cluster.store.get(`${DEFINITIONS}/${name}`) === undefined;
  });
  t.equal(cluster.store.count(`/${largest.spec.group}/${largest.spec.names.plural}/`), 0);
});

t.test('many definitions: the cost of deleting one does not depend on their number', async (t) => {
  const costEach = async (count: number) => {
    const cluster = await TestCluster.start();
    await putDefaultPolicy(cluster.store);
    const small = sampleDefinitions({ count, bytesMax: 3_000 });
    await putDefinitions(cluster.store, small);
    await cluster.warmUp();
    await cluster.lead('custom-resources', 'namespace', 'quota', 'garbage-collector');
    await cluster.pass(50);
    const read = await objectsRead(async () => {
      for (const { metadata } of small) {
        await cluster.client.delete('CustomResourceDefinition', { name: metadata.name });
      }
      await cluster.until('all are gone', () => cluster.store.count(DEFINITIONS) === 0);
    });
    await cluster.stop();
    return read / count;
  };
  const [few, many] = [await costEach(10), await costEach(60)];
  t.ok(many < 1.5 * few, `${few} objects are read for each of 10, ${many} for each of 60`);
});

t.test(
  'many definitions: a change does not write the built-in kinds of version 2 again',
  async (t) => {
    const store = createLocalStore();
    const [first, second] = sampleDefinitions({ count: 2, bytesMax: 3_000 });
    if (first === undefined || second === undefined) throw new Error('there are definitions');
    const live = new LiveKinds({ store, builtIn: allKinds, logger: silentLogger });
    const documents = new OpenApiDocuments(new KindCatalog(live), '0', new VirtualClock());
    const without = JSON.parse((await documents.v2()).bytes.toString());
    await putDefinitions(store, [first]);
    await documents.v2();
    await putDefinitions(store, [second]);
    const calls = t.capture(JSON, 'stringify', JSON.stringify);
    const text = (await documents.v2()).bytes.toString();
    const written = calls().reduce(
      (sum, call) => sum + ('returned' in call ? String(call.returned).length : 0),
      0,
    );
    t.ok(written < text.length / 5, `${written} of ${text.length} characters were written`);
    const { paths, definitions } = JSON.parse(text);
    t.ok(paths[`/apis/${second.spec.group}/v1/${second.spec.names.plural}`]);
    t.ok(Object.keys(without.paths).every((path) => path in paths));
    t.has(definitions, without.definitions);
  },
);

t.test('many definitions: a change rewrites only its own group version in version 2', async (t) => {
  const store = createLocalStore();
  const [sample] = sampleDefinitions({ count: 1, bytesMax: 3_000 });
  if (sample === undefined) throw new Error('there is a definition');
  const inGroup = (group: string) => ({
    ...sample,
    metadata: { ...sample.metadata, name: `${sample.spec.names.plural}.${group}` },
    spec: { ...sample.spec, group },
  });
  const live = new LiveKinds({ store, builtIn: allKinds, logger: silentLogger });
  const server = () => new OpenApiDocuments(new KindCatalog(live), '0', new VirtualClock());
  const documents = server();
  await putDefinitions(store, [inGroup('kept.example'), inGroup('gone.example')]);
  await documents.v2();
  await putDefinitions(store, [inGroup('new.example')]);
  const key = `${DEFINITIONS}/${inGroup('gone.example').metadata.name}`;
  await store.transact({ checks: [], operations: [{ op: 'delete', key }] });
  const calls = t.capture(JSON, 'stringify', JSON.stringify);
  const { bytes } = await documents.v2();
  const written = calls().map((call) => ('returned' in call ? String(call.returned) : ''));
  const isWritten = (group: string) => written.some((text) => text.includes(group));
  t.strictSame([isWritten('new.example'), isWritten('kept.example')], [true, false]);
  t.ok(bytes.equals((await server().v2()).bytes), 'a server without a cache has the same text');
});
