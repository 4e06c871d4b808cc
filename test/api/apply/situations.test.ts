/**
 * The situations that upstream documents for merging and ownership, as data: a sequence of writes
 * by managers, and the result. Each runs through the real verbs on a real kind.
 */

import t from 'tap';
import type { ApiError } from '../../../src/api/status.ts';
import { type Loose, parse, setUp } from '../verbs/harness.ts';

type Step = {
  /** The manager. */
  readonly as: string;
  /** Applies this, together with the kind's required fields. */
  readonly apply?: Loose;
  /** Merges this as an update. */
  readonly update?: Loose;
  readonly force?: true;
  /** The step is refused for these fields. */
  readonly conflicts?: readonly string[];
  /** The step is refused with a text that has this in it. */
  readonly fails?: RegExp;
  /** Expected in the object afterwards. */
  readonly gives?: Loose;
  /** Fields that are not there afterwards. */
  readonly lacks?: readonly string[];
};

const CONFIG_MAP = { resource: 'configmaps', apiVersion: 'v1', kind: 'ConfigMap' };
const DEPLOYMENT = { resource: 'apps/deployments', apiVersion: 'apps/v1', kind: 'Deployment' };
const LEGACY = {
  resource: 'apps/v1beta2/deployments',
  apiVersion: 'apps/v1beta2',
  kind: 'Deployment',
};

const selector = { matchLabels: { app: 'a' } };
const container = (name: string, more: Loose = {}) => ({ name, image: 'x', ...more });
const deployment = (containers: Loose, spec: Loose = {}, pod: Loose = {}) => ({
  spec: {
    selector,
    template: { metadata: { labels: { app: 'a' } }, spec: { containers, ...pod } },
    ...spec,
  },
});
const pods = (containers: Loose, pod: Loose = {}) => ({
  spec: { template: { spec: { containers, ...pod } } },
});

type Situation = readonly [name: string, type: typeof CONFIG_MAP, steps: readonly Step[]];

const SITUATIONS: readonly Situation[] = [
  [
    'a field that its only owner leaves out goes',
    CONFIG_MAP,
    [
      { as: 'a', apply: { data: { x: '1', y: '1' } } },
      { as: 'a', apply: { data: { x: '1' } }, gives: { data: { x: '1' } }, lacks: ['data.y'] },
    ],
  ],
  [
    'a field that another one applied as well stays',
    CONFIG_MAP,
    [
      { as: 'a', apply: { data: { x: '1' } } },
      { as: 'b', apply: { data: { x: '1' } } },
      { as: 'a', apply: {}, gives: { data: { x: '1' } } },
      { as: 'b', apply: {}, lacks: ['data'] },
    ],
  ],
  [
    'a field that somebody updated since belongs to them',
    CONFIG_MAP,
    [
      { as: 'a', apply: { data: { x: '1', y: '1' } } },
      { as: 'u', update: { data: { x: '2' } } },
      { as: 'a', apply: { data: { x: '1', y: '1' } }, conflicts: ['.data.x'] },
      { as: 'a', apply: { data: { y: '1' } }, gives: { data: { x: '2', y: '1' } } },
    ],
  ],
  [
    'applying the value that is there makes no conflict and a second owner',
    CONFIG_MAP,
    [
      { as: 'u', update: { data: { x: '1' } } },
      { as: 'a', apply: { data: { x: '1' } } },
      { as: 'a', apply: {}, gives: { data: { x: '1' } } },
    ],
  ],
  [
    'force takes a field over, and its former owner may leave it out without effect',
    CONFIG_MAP,
    [
      { as: 'a', apply: { data: { x: '1' } } },
      { as: 'b', apply: { data: { x: '2' } }, force: true, gives: { data: { x: '2' } } },
      { as: 'a', apply: {}, gives: { data: { x: '2' } } },
    ],
  ],
  [
    'an item of a keyed list goes with its last owner, with all that defaults put into it',
    DEPLOYMENT,
    [
      { as: 'a', apply: deployment([container('one'), container('two')]) },
      {
        as: 'a',
        apply: deployment([container('one')]),
        lacks: ['spec.template.spec.containers.1'],
      },
    ],
  ],
  [
    'two managers each own an item of a list',
    DEPLOYMENT,
    [
      { as: 'a', apply: deployment([container('one')]) },
      { as: 'b', apply: pods([container('two')]) },
      {
        as: 'a',
        apply: deployment([container('one')]),
        gives: pods([{ name: 'one' }, { name: 'two' }]),
      },
      { as: 'b', apply: {}, lacks: ['spec.template.spec.containers.1'] },
    ],
  ],
  [
    'shared items follow the order of the configuration, others keep their place',
    DEPLOYMENT,
    [
      { as: 'a', apply: deployment([container('one'), container('two')]) },
      { as: 'b', apply: pods([container('other')]) },
      {
        as: 'a',
        apply: deployment([container('two'), container('new'), container('one')]),
        gives: pods([{ name: 'two' }, { name: 'other' }, { name: 'new' }, { name: 'one' }]),
      },
    ],
  ],
  [
    'a key field that is left out means its default',
    DEPLOYMENT,
    [
      { as: 'a', apply: deployment([container('one', { ports: [{ containerPort: 80 }] })]) },
      {
        as: 'b',
        apply: pods([
          { name: 'one', ports: [{ containerPort: 80, protocol: 'TCP', name: 'http' }] },
        ]),
        gives: pods([{ ports: [{ containerPort: 80, name: 'http' }] }]),
        lacks: ['spec.template.spec.containers.0.ports.1'],
      },
    ],
  ],
  [
    'an atomic list or map changes as a whole',
    DEPLOYMENT,
    [
      {
        as: 'a',
        apply: deployment(
          [container('one', { args: ['x', 'y'] })],
          {},
          { nodeSelector: { k: 'v' } },
        ),
      },
      {
        as: 'b',
        apply: pods([{ name: 'one', args: ['x'] }], { nodeSelector: { l: 'w' } }),
        conflicts: [
          '.spec.template.spec.containers[name="one"].args',
          '.spec.template.spec.nodeSelector',
        ],
      },
    ],
  ],
  [
    'items of a set are owned one by one',
    CONFIG_MAP,
    [
      { as: 'a', apply: { metadata: { finalizers: ['x.io/a', 'x.io/b'] } } },
      { as: 'b', apply: { metadata: { finalizers: ['x.io/c'] } } },
      {
        as: 'a',
        apply: { metadata: { finalizers: ['x.io/b'] } },
        gives: { metadata: { finalizers: ['x.io/b', 'x.io/c'] } },
      },
    ],
  ],
  [
    'an amount that is written in another way is the same amount',
    DEPLOYMENT,
    [
      { as: 'a', apply: deployment([container('one', { resources: { limits: { cpu: '1' } } })]) },
      { as: 'b', apply: pods([{ name: 'one', resources: { limits: { cpu: '1000m' } } }]) },
    ],
  ],
  [
    'null takes a scalar away, and leaves alone what merges by piece',
    DEPLOYMENT,
    [
      { as: 'a', apply: deployment([container('one')], { replicas: 3 }) },
      {
        as: 'a',
        apply: deployment([container('one')], { replicas: null }),
        gives: { spec: { replicas: 1 } },
      },
    ],
  ],
  [
    'a structure goes with the last field that somebody owned in it',
    DEPLOYMENT,
    [
      {
        as: 'a',
        apply: deployment([container('one', { livenessProbe: { tcpSocket: { port: 80 } } })]),
      },
      {
        as: 'a',
        apply: deployment([container('one')]),
        lacks: ['spec.template.spec.containers.0.livenessProbe'],
      },
    ],
  ],
  [
    'what does not fit the type is refused by name',
    DEPLOYMENT,
    [
      {
        as: 'a',
        apply: { spec: { nothing: 1 } },
        fails: /\.spec\.nothing: field not declared in schema/,
      },
      {
        as: 'a',
        apply: pods([container('one'), container('one')]),
        fails: /duplicate entries for key \[name="one"\]/,
      },
      {
        as: 'a',
        apply: { metadata: { managedFields: [] } },
        fails: /metadata\.managedFields must be nil/,
      },
    ],
  ],
  [
    'owners in an older version keep what is theirs',
    LEGACY,
    [
      { as: 'a', apply: deployment([container('one')], { replicas: 2 }) },
      { as: 'a', apply: deployment([container('one')]), gives: { spec: { replicas: 1 } } },
    ],
  ],
];

for (const [name, { resource, apiVersion, kind }, steps] of SITUATIONS) {
  t.test(`apply: ${name}`, async (t) => {
    const harness = await setUp();
    const { verbs, context, target, get } = harness;
    const where = target(resource, 'default', 'it');
    for (const { as: fieldManager, force = false, ...step } of steps) {
      const { metadata, ...rest } = step.apply ?? {};
      const body = { apiVersion, kind, metadata: { name: 'it', ...metadata }, ...rest };
      const asked = context({ fieldManager });
      let outcome: ApiError | undefined;
      try {
        if (step.update === undefined)
          await verbs.patch(asked, where, { type: 'apply', body, force });
        else if (await isThere(() => get(resource, 'default', 'it'))) {
          await verbs.patch(asked, where, { type: 'merge', body: step.update });
        } else {
          await verbs.create(asked, where, { metadata: { name: 'it' }, ...step.update });
        }
      } catch (error) {
        outcome = error as ApiError;
      }
      if (step.fails !== undefined) {
        t.match(outcome?.status, { code: 400, message: step.fails });
        continue;
      }
      const fields = outcome?.status.details?.causes?.map(({ field }) => field);
      t.same(fields ?? outcome, step.conflicts, JSON.stringify(step));
      const object = parse(await verbs.get(context(), where));
      if (step.gives !== undefined) t.match(object, step.gives);
      for (const path of step.lacks ?? []) {
        t.equal(
          path.split('.').reduce((value, key) => value?.[key], object),
          undefined,
          path,
        );
      }
    }
  });
}

async function isThere(get: () => Promise<unknown>): Promise<boolean> {
  return get().then(
    () => true,
    () => false,
  );
}
