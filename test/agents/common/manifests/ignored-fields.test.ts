/** A repair keeps the live values of ignored fields, and restores all others. */

import t from 'tap';
import {
  IGNORED_PATHS_ANNOTATION,
  ignoredPaths,
  parseIgnoreRules,
  withoutIgnoredDrift,
} from '../../../../agents/common/manifests/ignored-fields.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';

const objectOf = (fields: object): KubeObject => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name: 'a' },
  ...fields,
});
const marked = (labels: object) => ({ metadata: { name: 'a', labels } });

for (const [claim, paths, body, live, repair] of [
  [
    'keeps a value, and repairs its sibling',
    ['/s/a'],
    { s: { a: 1, b: 1 } },
    { s: { a: 2, b: 2 } },
    { s: { a: 2, b: 1 } },
  ],
  ['does not restore a removed field', ['/s/a'], { s: { a: 1, b: 1 } }, {}, { s: { b: 1 } }],
  [
    "does not claim another's field",
    ['/s/a', '/status'],
    { s: {} },
    { s: { a: 1 }, status: {} },
    { s: {} },
  ],
  [
    'keeps an addition in a list',
    ['/s/0/c/ca'],
    { s: [{ a: 1 }] },
    { s: [{ a: 2, c: { ca: 'x', d: 1 } }] },
    { s: [{ a: 1, c: { ca: 'x' } }] },
  ],
  ['restores a lost item whole', ['/s/0/a'], { s: [{ a: 1 }] }, { s: [] }, { s: [{ a: 1 }] }],
  ['drops several items', ['/s/1', '/s/2'], { s: [1, 2, 3, 4] }, { s: [1] }, { s: [1, 4] }],
  [
    'finds an item behind an injected one',
    ['/s/0/image'],
    { s: [{ name: 'web', image: 1 }] },
    {
      s: [
        { name: 'proxy', image: 9 },
        { name: 'web', image: 2 },
      ],
    },
    { s: [{ name: 'web', image: 2 }] },
  ],
  [
    'reads escapes',
    ['/s/a~1b~0'],
    { s: { 'a/b~': 1 } },
    { s: { 'a/b~': 2 } },
    { s: { 'a/b~': 2 } },
  ],
  [
    'compares stringData with data',
    ['/data/a'],
    { stringData: { a: 'x', b: 'x' } },
    { data: { a: 'eQ==', b: 'eQ==' } },
    { data: { a: 'eQ==', b: 'eA==' } },
  ],
  [
    "restores the owner's marks",
    ['/metadata'],
    marked({ a: '1', 'skein.io/b': '1' }),
    marked({ a: '2', c: '2' }),
    marked({ a: '2', 'skein.io/b': '1' }),
  ],
] as const) {
  t.test(`ignored fields: a repair ${claim}`, async (t) => {
    const given = objectOf(body);
    const before = structuredClone(given);
    t.strictSame(
      withoutIgnoredDrift(given, objectOf(live), [{ paths: [...paths] }]),
      objectOf(repair),
    );
    t.strictSame(given, before);
  });
}

t.test('ignored fields: a deleted object returns whole, unless all of it is ignored', async (t) => {
  const annotated = (text: string) =>
    objectOf({ metadata: { name: 'a', annotations: { [IGNORED_PATHS_ANNOTATION]: text } }, s: 1 });
  t.strictSame(withoutIgnoredDrift(annotated('["/s"]'), undefined), annotated('["/s"]'));
  t.match(withoutIgnoredDrift(annotated('["/s"]'), objectOf({ s: 2 })), { s: 2 });
  t.equal(withoutIgnoredDrift(annotated('[""]'), undefined), undefined);
  t.throws(() => withoutIgnoredDrift(annotated('spec'), undefined), /list of JSON pointers/);
});

t.test('ignored fields: each field of a rule narrows its objects', async (t) => {
  const web = { apiVersion: 'apps/v1', kind: 'Deployment', namespace: 'shop', name: 'web-1' };
  const rule = {
    group: 'apps',
    kind: 'Deployment',
    namespace: 'shop',
    name: 'web-1',
    namePattern: '^w.*\\d$',
    paths: ['/a'],
  };
  t.strictSame(ignoredPaths([rule], web), ['/a']);
  for (const field of ['group', 'kind', 'namespace', 'name', 'namePattern'])
    t.strictSame(ignoredPaths([{ ...rule, [field]: '^other' }], web), [], field);
});

t.test('ignored fields: no regular expression takes long', async (t) => {
  const rulesOf = (namePattern: string) =>
    parseIgnoreRules(JSON.stringify([{ namePattern, paths: [''] }]));
  const object = { apiVersion: 'v1', kind: 'Pod', namespace: 'a', name: `${'a'.repeat(200)}b` };
  t.strictSame(ignoredPaths(rulesOf('^(a+)+$'), object), []);
  t.throws(() => rulesOf('(a{100}){100}'), /too large/);
  t.throws(() => rulesOf('(?=a)'), /the name "\(\?=a\)": /);
});
