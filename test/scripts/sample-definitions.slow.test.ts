/** The generated definitions that other tests and people by hand put into clusters. */

import t from 'tap';
import { sampleDefinitions, sampleObject } from '../../scripts/lib/sample-definitions.ts';
import type { KindName } from '../../src/client/types.ts';
import { setUp } from '../client/harness.ts';

t.test('sample definitions: the same seed gives the same, another seed gives others', async (t) => {
  const options = { count: 5, bytesMax: 50_000 };
  const first = sampleDefinitions(options);
  t.same(sampleDefinitions(options), first);
  t.notSame(sampleDefinitions({ ...options, seed: 2 }), first);
});

t.test('sample definitions: are of the sizes asked for, and vary as real ones do', async (t) => {
  const definitions = sampleDefinitions({ count: 60 });
  const sizes = definitions.map((one) => JSON.stringify(one).length).sort((a, b) => a - b);
  t.ok((sizes[0] ?? 0) < 2_500 && (sizes.at(-1) ?? 0) > 650_000, 'from 2 kB to 700 kB');
  t.equal(new Set(definitions.map(({ metadata }) => metadata.name)).size, 60);
  const texts = definitions.map((one) => JSON.stringify(one));
  for (const feature of ['x-kubernetes-validations', '"Webhook"', '"scale"', '"v1beta1"']) {
    const having = texts.filter((text) => text.includes(feature)).length;
    t.ok(having > 0 && (having < 60 || feature.startsWith('x-')), `some have ${feature}`);
  }
});

t.test('sample definitions: the API takes them, and objects of them', async (t) => {
  const { client } = await setUp();
  for (const definition of sampleDefinitions({ count: 12, bytesMax: 120_000 })) {
    await client.create('CustomResourceDefinition', definition);
    const name = definition.metadata.name as KindName;
    const created = await client.create(name, sampleObject(definition, 'one') as never);
    t.match(created, { metadata: { name: 'one' }, spec: { replicas: 1 } });
  }
});
