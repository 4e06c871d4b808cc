/** No integer in an object makes a controller work in proportion to it: every leader would die of it in turn. */

import t from 'tap';
import { createControllers } from '../../../agents/cluster/index.ts';
import { ApiError } from '../../../src/client/errors.ts';
import type { KindName } from '../../../src/client/types.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { type FieldSchema, schemaTable, typeSchema } from '../../../src/resources/common/schema.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import { everyKind } from '../../support/every-kind.ts';
import { fixedAuthority } from '../../support/fixed-authority.ts';
import { measureTurns } from '../../support/longest-turn.ts';
import { CA, FakeNodes, node, TestCluster } from './support.ts';

type Fields = Record<string, unknown>;

const LARGEST = 2 ** 31 - 1;
const ALL_INDEXES = `0-${LARGEST - 1}`;
/** Fields that give the integers of a kind another meaning. */
const MODES: Readonly<Record<string, readonly Fields[]>> = {
  Job: [
    { completionMode: 'Indexed', completions: LARGEST },
    {
      completionMode: 'Indexed',
      completions: LARGEST,
      successPolicy: { rules: [{ succeededIndexes: ALL_INDEXES }] },
    },
  ],
  StatefulSet: [{ podManagementPolicy: 'Parallel' }],
};

/** Copies of `value` in each of which one integer is the largest. Adds no item to a list. */
function* withLargest(schema: FieldSchema, value: unknown): Generator<unknown> {
  if (schema.type === 'integer' || schema.type === 'int-or-string') yield LARGEST;
  else if (schema.items !== undefined && Array.isArray(value) && value.length > 0) {
    for (const item of withLargest(schema.items, value[0])) yield value.with(0, item);
  } else if (schema.ref !== undefined) {
    const present = (value ?? {}) as Fields;
    for (const [name, field] of Object.entries(typeSchema(schema.ref).fields)) {
      if (name === 'metadata' || name === 'template') continue;
      for (const one of withLargest(field, present[name])) yield { ...present, [name]: one };
    }
  }
}

function* variantsOf(sample: KubeObject & { spec?: Fields }): Generator<KubeObject> {
  const [ref] =
    Object.entries(schemaTable()).find(([, { gvk = [] }]) =>
      gvk.some(({ group, version, kind }) => isOf(sample, { group, version, kind })),
    ) ?? [];
  const spec = ref === undefined ? undefined : typeSchema(ref).fields['spec'];
  if (spec === undefined) return;
  for (const mode of [{}, ...(MODES[sample.kind ?? ''] ?? [])]) {
    for (const one of withLargest(spec, { ...sample.spec, ...mode })) {
      yield { ...sample, spec: one } as KubeObject;
    }
  }
}

const isOf = (
  { apiVersion, kind }: Pick<KubeObject, 'apiVersion' | 'kind'>,
  of: { readonly group: string; readonly version: string; readonly kind: string },
): boolean => kind === of.kind && apiVersion === [of.group || [], of.version].flat().join('/');

t.test('largest numbers: no controller holds the event loop', async (t) => {
  const cluster = await TestCluster.start({ agents: { usage: async () => [] } });
  const { client, clock, random } = cluster;
  t.teardown(() => cluster.stop());
  await new FakeNodes(cluster).register(node('a'));
  const metadata = { name: 'few', namespace: 'default' };
  const hard = { pods: '20', persistentvolumeclaims: '20' };
  await client.create('ResourceQuota', { metadata, spec: { hard } });
  const stored: string[] = [];
  const isStored = (apiVersion: string, kind: string) =>
    kind !== 'CustomResourceDefinition' && allKinds.some((one) => isOf({ apiVersion, kind }, one));
  const controllers = createControllers(
    { client, clock, random, logger: silentLogger },
    { kinds: allKinds, authority: fixedAuthority(CA), usage: async () => [] },
  );
  await cluster.lead(...controllers.map(({ name }) => name));
  await cluster.until(
    'the quota',
    () => cluster.list('ResourceQuota')[0]?.status?.used !== undefined,
  );

  await measureTurns(t, { what: 'controllers, with 2^31 - 1 in each integer field' }, async () => {
    for (const variant of everyKind(isStored).values().flatMap(variantsOf)) {
      const name = `largest-${stored.length}`;
      try {
        await cluster.apply([{ ...variant, metadata: { ...metadata, ...variant.metadata, name } }]);
        stored.push(variant.kind ?? '');
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
      }
      await cluster.pass(10);
    }
    for (const job of cluster.list('Job').filter(({ spec }) => spec.completions === LARGEST)) {
      const body = { status: { completedIndexes: `0-${LARGEST - 2}` } };
      if (job.spec.completionMode !== 'Indexed') continue;
      await client.patch('Job', job.metadata, { type: 'merge', body }, { subresource: 'status' });
    }
    // CronJobs and autoscalers come due.
    clock.advance(3_600_000);
    await cluster.pass(200);
  });
  const workloads: KindName[] = ['CronJob', 'DaemonSet', 'Deployment', 'Job', 'StatefulSet'];
  t.strictSame(
    workloads.filter((kind) => !stored.includes(kind)),
    [],
    `${stored.length} objects were accepted`,
  );
  const counts = cluster.list('Job').map(({ status }) => status?.succeeded);
  t.ok(counts.includes(LARGEST - 1), 'completed indexes are counted');
});
