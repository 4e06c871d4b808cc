/** Properties of server-side apply that hold for every configuration. */

import t from 'tap';
import { type Random, seededRandom } from '../../../src/lib/random.ts';
import { type Harness, type Loose, parse, setUp } from '../verbs/harness.ts';

const ROUNDS = 60;
const NAMES = ['one', 'two', 'three', 'four'];
const KIND = { apiVersion: 'apps/v1', kind: 'Deployment' };

/** A configuration with random containers, container fields and labels. */
function draw(random: Random, names: readonly string[], mark: string): Loose {
  const containers = names
    .filter(() => random.chance(0.6))
    .map((name) => ({
      name,
      image: mark,
      ...(random.chance(0.5) ? { env: [{ name: `E${random.int(1, 3)}`, value: mark }] } : {}),
      ...(random.chance(0.5) ? { args: ['a', mark] } : {}),
      ...(random.chance(0.5) ? { resources: { limits: { cpu: '1' } } } : {}),
      ...(random.chance(0.5) ? { ports: [{ containerPort: random.int(1, 3) }] } : {}),
    }));
  const labels = Object.fromEntries(names.slice(0, random.int(0, 2)).map((name) => [name, mark]));
  const metadata = { name: 'it', labels };
  return { ...KIND, metadata, spec: { template: { spec: { containers } } } };
}

/** A Deployment with a container that no manager in these tests changes. */
async function withBase(): Promise<Harness> {
  const harness = await setUp();
  const spec = {
    selector: { matchLabels: { app: 'a' } },
    template: {
      metadata: { labels: { app: 'a' } },
      spec: { containers: [{ name: 'base', image: 'x' }] },
    },
  };
  await apply(harness, 'base', { ...KIND, metadata: { name: 'it' }, spec });
  return harness;
}

async function apply(harness: Harness, fieldManager: string, body: Loose): Promise<Loose> {
  const { verbs, context, target } = harness;
  const where = target('apps/deployments', 'default', 'it');
  return parse(await verbs.patch(context({ fieldManager }), where, { type: 'apply', body }));
}

/** The object's content, independent of managers and order. */
function content({ metadata, spec }: Loose): Loose {
  const containers = [...spec.template.spec.containers].sort((a, b) => (a.name < b.name ? -1 : 1));
  const { generation: _count, managedFields: _owners, ...rest } = metadata;
  const { resourceVersion: _revision, uid: _uid, ...kept } = rest;
  return { metadata: kept, spec: { ...spec, template: { spec: { containers } } } };
}

t.test('apply: a repeated apply changes nothing, not even managedFields', async (t) => {
  const random = seededRandom(1);
  const harness = await withBase();
  for (let round = 0; round < ROUNDS; round++) {
    const body = draw(random, NAMES, 'x');
    const first = await apply(harness, 'a', body);
    harness.clock.advance(60_000);
    const again = await apply(harness, 'a', body);
    if (again.metadata.resourceVersion !== first.metadata.resourceVersion) {
      t.same(again, first, JSON.stringify(body));
    }
  }
});

t.test('apply: two with disjoint fields commute', async (t) => {
  const random = seededRandom(2);
  for (let round = 0; round < ROUNDS; round++) {
    const a = draw(random, NAMES.slice(0, 2), 'a');
    const b = draw(random, NAMES.slice(2), 'b');
    const [one, other] = [await withBase(), await withBase()];
    await apply(one, 'a', a);
    await apply(other, 'b', b);
    const left = content(await apply(one, 'b', b));
    const right = content(await apply(other, 'a', a));
    if (JSON.stringify(sorted(left)) !== JSON.stringify(sorted(right))) t.same(left, right);
  }
});

t.test('apply: fields without an owner are removed', async (t) => {
  const random = seededRandom(3);
  const harness = await withBase();
  const nothing = { ...KIND, metadata: { name: 'it' } };
  const bare = content(await apply(harness, 'a', nothing));
  for (let round = 0; round < ROUNDS; round++) {
    const body = draw(random, NAMES, 'x');
    await apply(harness, 'a', body);
    await apply(harness, 'b', body);
    const shared = content(await apply(harness, 'a', nothing));
    const names = body.spec.template.spec.containers.map(({ name }: Loose) => name);
    const left = shared.spec.template.spec.containers.map(({ name }: Loose) => name);
    if (!names.every((name: string) => left.includes(name))) t.same(left, names);
    const alone = content(await apply(harness, 'b', nothing));
    if (JSON.stringify(sorted(alone)) !== JSON.stringify(sorted(bare))) {
      t.same(alone, bare, JSON.stringify(body));
    }
  }
});

function sorted(value: Loose): Loose {
  if (Array.isArray(value)) return value.map(sorted);
  if (typeof value !== 'object' || value === null) return value;
  const keys = Object.keys(value).sort();
  return Object.fromEntries(keys.map((key) => [key, sorted(value[key])]));
}
