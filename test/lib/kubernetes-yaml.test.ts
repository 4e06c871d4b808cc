import t from 'tap';
import { parse, stringify } from 'yaml';
import { KUBERNETES_YAML } from '../../src/lib/kubernetes-yaml.ts';

const read = (text: string): unknown => parse(text, { schema: KUBERNETES_YAML });

/** Scalars as sigs.k8s.io/yaml resolves them. */
const READ: readonly (readonly [text: string, value: unknown])[] = [
  ['0400', 256],
  ['0o400', 256],
  ['-0644', -420],
  ['+12', 12],
  ['0', 0],
  ['0899', 899],
  ['0x1F', 31],
  ['0b101', 5],
  ['-0x10', -16],
  ['1_000', 1000],
  ['1_000.5', 1000.5],
  ['1e3', 1000],
  ['123e456', '123e456'],
  ['-1.e999', '-1.e999'],
  ['.5e999', '.5e999'],
  ['.5', 0.5],
  ['-1.5', -1.5],
  ['on', true],
  ['Yes', true],
  ['y', true],
  ['OFF', false],
  ['no', false],
  ['True', true],
  ['oN', 'oN'],
  ['~', null],
  ['2026-01-01', '2026-01-01'],
  ['2026-01-01T00:00:00Z', '2026-01-01T00:00:00Z'],
  ['190:20:30', '190:20:30'],
  ['1.2.3', '1.2.3'],
  ['100m', '100m'],
  ['0_o', '0_o'],
  ['"0400"', '0400'],
  ["'on'", 'on'],
  ['!!binary aGk=', 'hi'],
  ['!!str 0400', '0400'],
];

t.test('kubernetes yaml: scalars are read by the rules of YAML 1.1', async (t) => {
  for (const [text, value] of READ) t.strictSame(read(`a: ${text}`), { a: value }, text);
  t.strictSame(read('0644: a\non: b\n'), { 420: 'a', true: 'b' }, 'keys as well');
});

t.test('kubernetes yaml: maps are merged', async (t) => {
  const text = 'base: &base\n  a: 1\n  b: 2\nown:\n  <<: *base\n  b: 3\n';
  t.strictSame(read(text), { base: { a: 1, b: 2 }, own: { a: 1, b: 3 } });
});

t.test(
  'kubernetes yaml: a string that any parser could take for something else is quoted',
  async (t) => {
    const strings = READ.flatMap(([text]) => (/^["'!]/.test(text) ? [] : [text]));
    const value = Object.fromEntries(strings.map((text, index) => [`k${index}`, text]));
    const text = stringify(value, { schema: KUBERNETES_YAML });
    for (const version of ['1.1', '1.2'] as const) t.strictSame(parse(text, { version }), value);
    t.strictSame(read(text), value);
    t.match(text, /"2026-01-01"\n/);
    t.match(text, /: 1\.2\.3\n/, 'others are not');
    t.equal(
      stringify({ a: 256, b: true, c: null }, { schema: KUBERNETES_YAML }),
      'a: 256\nb: true\nc: null\n',
    );
  },
);
