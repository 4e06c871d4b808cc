/** The pure parts of the console's client, addresses and navigation. */

import { deepStrictEqual } from 'node:assert';
import fc from 'fast-check';
import t from 'tap';
import { kindsOf } from '../../src/console/api/discovery-document.ts';
import { errorOf, warningsOf } from '../../src/console/api/errors.ts';
import { jsonLines } from '../../src/console/api/lines.ts';
import { pathOf, titleOf } from '../../src/console/api/refs.ts';
import { matching, topicsOf } from '../../src/console/shell/topics.ts';
import { formatDuration, parseAge } from '../../src/console/ui/duration.ts';
import { listHref, objectHref, routeOf } from '../../src/console/ui/routes.ts';
import { toneOf } from '../../src/console/ui/tone.ts';
import { humanDuration } from '../../src/resources/common/human-duration.ts';

function resource(plural: string, kind: string, verbs = ['list']) {
  return { resource: plural, responseKind: { kind }, scope: 'Namespaced', verbs };
}

t.test('console: durations read as kubectl prints them', async (t) => {
  for (let ms = 500; ms < 4e11; ms = Math.ceil(ms * 1.02)) {
    const text = formatDuration(ms);
    if (text !== humanDuration(ms)) t.equal(text, humanDuration(ms), `${ms} ms`);
  }
  t.equal(formatDuration(-5000), '0s');
  t.same(['2d4h', '5', 'web'].map(parseAge), [52 * 3_600_000, undefined, undefined]);
});

t.test('console: an address leads back to its object, whatever the name', async (t) => {
  const names = fc
    .string({ minLength: 1, unit: 'grapheme' })
    .filter((name) => !/^\.\.?$/.test(name));
  const places = fc.constantFrom({ apiVersion: 'v1' }, { apiVersion: 'a.b/v2', namespace: 'shop' });
  fc.assert(
    fc.property(names, places, (name, place) => {
      const subject = { ...place, kind: 'Role', name };
      const { pathname } = new URL(objectHref(subject, 'yaml'), 'https://node');
      deepStrictEqual(routeOf(pathname), { type: 'object', subject });
    }),
  );
  const of = { apiVersion: 'v1', kind: 'Pod' };
  t.same(routeOf(listHref(of)), { type: 'list', of });
  t.same(routeOf('/ui'), { type: 'page', name: '' });
  for (const path of ['/ui/%E0', '/ui/kinds/core/v1', '/ui/kinds/core/v1/Pod/a/b/c', '/ui/a/b']) {
    t.same(routeOf(path), { type: 'unknown' }, path);
  }
});

t.test('console: refusals and warnings keep the words of the API', async (t) => {
  const details = { causes: [{ field: 'spec' }] };
  const status = JSON.stringify({ kind: 'Status', reason: 'Invalid', message: 'no', details });
  t.match(errorOf(422, status), { code: 422, reason: 'Invalid', message: 'no', ...details });
  t.equal(errorOf(502, 'bad gateway\n').message, 'bad gateway');
  t.equal(errorOf(502, '').message, 'The server answered with status 502.');
  t.same(warningsOf('299 - "a, \\"b\\"", 299 - "c"'), ['a, "b"', 'c']);
});

t.test('console: JSON lines survive any split, also within a character', async (t) => {
  const bytes = [...Buffer.from('{"a":"é"}\n\n[1]\n2')].map((byte) => Uint8Array.of(byte));
  const values: unknown[] = [];
  for await (const value of jsonLines(new Response(ReadableStream.from(bytes)))) values.push(value);
  t.same(values, [{ a: 'é' }, [1], 2]);
});

t.test('console: the navigation has each listable kind once, in its best version', async (t) => {
  const policies = resource('policies', 'Policy');
  const core = [resource('pods', 'Pod'), resource('bindings', 'Binding', ['create'])];
  const versions = [
    { version: 'v2', resources: [policies] },
    { version: 'v1', resources: [policies, resource('pods', 'PodMetrics')] },
  ];
  const items = [
    { versions: [{ version: 'v1', resources: core }] },
    { metadata: { name: 'x.io' }, versions },
  ];
  const { common, others } = topicsOf(kindsOf({ items }));
  t.same(
    [...common, ...others].flatMap(({ title, kinds }) =>
      kinds.map((kind) => `${title}: ${titleOf(kind)} ${pathOf(kind, 'a')}`),
    ),
    [
      'Workloads: Pods /api/v1/namespaces/a/pods',
      'x.io: Policies /apis/x.io/v2/namespaces/a/policies',
      'x.io: PodMetrics /apis/x.io/v1/namespaces/a/pods',
    ],
  );
});

t.test('console: the palette puts a short name before a prefix and a part', async (t) => {
  const entries = [['Endpoints'], ['Policy'], ['Node'], ['Pod', 'po']].map((names) => ({ names }));
  t.same(
    matching(entries, ' PO').map(({ names }) => names[0]),
    ['Pod', 'Policy', 'Endpoints'],
  );
});

t.test('console: a status takes the tone of its worst part', async (t) => {
  const tones = {
    Running: 'ok',
    NotReady: 'error',
    'Ready,SchedulingDisabled': 'warning',
    'Init:0/2': 'progress',
    'Init:CrashLoopBackOff': 'error',
    Completed: 'neutral',
  };
  for (const [status, tone] of Object.entries(tones)) t.equal(toneOf(status), tone, status);
});
