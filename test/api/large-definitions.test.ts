/** CustomResourceDefinitions of a megabyte: their slow validation blocks no other request. */

import t from 'tap';
import { sampleDefinitions, sampleObject } from '../../scripts/lib/sample-definitions.ts';
import type { KindName } from '../../src/client/types.ts';
import type { CustomResourceDefinition } from '../../src/resources/generated/kinds.ts';
import { setUp } from '../client/harness.ts';

const [LARGE] = sampleDefinitions({ count: 1, bytesMin: 600_000, bytesMax: 600_000 });

/** Runs `work` and counts the turns that the event loop takes meanwhile. */
async function turnsDuring(work: () => Promise<unknown>): Promise<number> {
  let turns = 0;
  let isDone = false;
  const count = () => {
    turns += 1;
    if (!isDone) setImmediate(count);
  };
  setImmediate(count);
  try {
    await work();
  } finally {
    isDone = true;
  }
  return turns;
}

function specOf(definition: CustomResourceDefinition | undefined) {
  const copy = structuredClone(definition) as CustomResourceDefinition;
  const spec = copy.spec.versions[0]?.schema?.openAPIV3Schema?.properties?.['spec'];
  if (spec === undefined) throw new Error('the sample has a spec');
  return { copy, spec };
}

t.test('large definitions: validation does not block the event loop', async (t) => {
  const { client } = await setUp();
  const name = LARGE?.metadata.name as KindName;
  const create = () => client.create('CustomResourceDefinition', LARGE as CustomResourceDefinition);
  const turns = await turnsDuring(create);
  t.ok(turns > 50, `${turns} turns`);
  await client.create(name, sampleObject(LARGE as CustomResourceDefinition, 'one') as never);

  const { copy, spec } = specOf(await client.get('CustomResourceDefinition', { name }));
  spec['x-kubernetes-validations'] = [{ rule: 'self.nothing == 1' }];
  await t.rejects(client.update('CustomResourceDefinition', copy), {
    message: /x-kubernetes-validations\[0\]\.rule.*undefined field 'nothing'/s,
  });
  spec['x-kubernetes-validations'] = [{ rule: 'self.title != "forbidden"', message: 'not that' }];
  await client.update('CustomResourceDefinition', copy);
  const object = sampleObject(copy, 'two') as { spec: { title: string } };
  object.spec.title = 'forbidden';
  await t.rejects(client.create(name, object as never), { message: /not that/ });
});

t.test('large definitions: an unchanged spec is not validated again', async (t) => {
  const { client } = await setUp();
  const name = LARGE?.metadata.name ?? '';
  await client.create('CustomResourceDefinition', LARGE as CustomResourceDefinition);
  const { copy } = specOf(await client.get('CustomResourceDefinition', { name }));
  copy.metadata.labels = { changed: 'yes' };
  const turns = await turnsDuring(() => client.update('CustomResourceDefinition', copy));
  t.ok(turns < 20, `${turns} turns: no thread was asked`);
});
