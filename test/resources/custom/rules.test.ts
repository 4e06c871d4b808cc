/** Rules in CEL: what they see, when they are asked, what they say, and which are refused with their definition. */

import t from 'tap';
import { fieldErrorText } from '../../../src/resources/common/field-errors.ts';
import { contentCheck } from '../../../src/resources/custom/content.ts';
import { ruleErrors } from '../../../src/resources/custom/rules/rule-errors.ts';
import { compileSchema } from '../../../src/resources/custom/schema.ts';
import type { JSONSchemaProps, ValidationRule } from '../../../src/resources/generated/kinds.ts';
import type { KubeObject } from '../../../src/resources/types.ts';

const text = { type: 'string' };
const whole = { type: 'integer' };
const rule = (rule: string, more: Partial<ValidationRule> = {}): JSONSchemaProps => {
  return { 'x-kubernetes-validations': [{ rule, ...more }] };
};

function schema(spec: JSONSchemaProps): JSONSchemaProps {
  return { type: 'object', properties: { spec } };
}

function errorsOf(spec: JSONSchemaProps, value: unknown, old?: unknown): string[] {
  const check = contentCheck(compileSchema(schema(spec)), undefined);
  const object = (spec: unknown) => ({ metadata: { name: 'x' }, spec }) as unknown as KubeObject;
  const errors =
    old === undefined
      ? check(() => [], object(value))
      : check(() => [], object(value), object(old));
  return errors.filter(({ onUpdate }) => onUpdate !== 'excused').map(fieldErrorText);
}

function definitionErrors(spec: JSONSchemaProps): string[] {
  return ruleErrors(compileSchema(schema(spec)), '').map(fieldErrorText);
}

const PORT = { type: 'object', properties: { name: text, port: whole } };
const FIELDS: JSONSchemaProps = {
  type: 'object',
  properties: {
    min: whole,
    max: whole,
    ratio: { type: 'number' },
    name: text,
    'dash-ed': text,
    namespace: text,
    at: { type: 'string', format: 'date-time' },
    any: { 'x-kubernetes-int-or-string': true },
    free: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
    ports: { type: 'array', items: PORT, maxItems: 10 },
    labels: { type: 'object', maxProperties: 10, additionalProperties: { ...text, maxLength: 9 } },
  },
};

t.test('rules: values have the types of their schema', async (t) => {
  const value = {
    min: 1,
    max: 3,
    ratio: 2,
    name: 'web',
    'dash-ed': 'x',
    namespace: 'y',
    at: '2026-01-01T00:00:00Z',
    any: '50%',
    free: { deep: { count: 2 } },
    ports: [{ name: 'http', port: 80 }, { port: 81 }],
    labels: { a: 'b' },
  };
  const cases: readonly [string, boolean][] = [
    ['self.min <= self.max', true],
    ['self.min > self.max', false],
    ['self.ratio == 2.0', true],
    ['self.__dash__ == "x"', false],
    ['self.dash__dash__ed == "x" && self.__namespace__ == "y"', true],
    ['self.at > timestamp("2025-01-01T00:00:00Z")', true],
    ['type(self.any) == string ? self.any.endsWith("%") : self.any > 0', true],
    ['self.ports.all(p, p.port < 82)', true],
    ['self.ports.exists_one(p, has(p.name))', true],
    ['has(self.ports[0].name) && !has(self.ports[1].name)', true],
    ['has(self.ports.filter(p, p.port == 80)[0].name)', true],
    ["self.name.matches('(?i)^WEB$') && self.name.matches('^(?P<all>[[:alpha:]]+)$')", true],
    ['self.ports[1].port == 81', true],
    ['self.ports.all(self, self.port > 79)', true],
    ['self.ports.map(p, p.port) == [80, 81]', true],
    ['"a" in self.labels && self.labels["a"] == "b"', true],
    ['self.labels.all(key, self.labels[key] == "c")', false],
    ['self.name.matches("^w")', true],
    ['quantity("1Gi").isGreaterThan(quantity("1M")) && isURL("https://a")', true],
    ['cidr("10.0.0.0/8").containsIP("10.1.2.3") && ip("::1").family() == 6', true],
  ];
  for (const [expression, holds] of cases) {
    const spec = { ...FIELDS, ...rule(expression) };
    if (expression.startsWith('self.__dash__')) {
      t.match(definitionErrors(spec), [/undefined field/], expression);
      continue;
    }
    t.same(definitionErrors(spec), [], expression);
    const wanted = holds ? [] : [`spec: Invalid value: "object": failed rule: ${expression}`];
    t.same(errorsOf(spec, value), wanted, expression);
  }
});

t.test('rules: those that only release 0.2 accepted still run', async (t) => {
  const properties = { ...FIELDS.properties, old: { type: 'string', format: 'datetime' } };
  const value = { min: 1, name: 'web', free: { deep: { count: 2 } }, old: '2026-01-01T00:00:00Z' };
  const expressions = [
    'self.free.deep.count == 2',
    'self.free.all(k, v, has(self.free[k].count))',
    '[1, 2].existsOne(n, n == self.min)',
    "self.min in [1, 'one']",
    'cel.bind(n, self.min + 1, n * n == 4)',
    "self.name.reverse() == 'bew' && quantity('-1').sign() == -1",
    "bytes(self.name).hex() == '776562' && b'[5]'.json()[0] == 5 && b'a'.at(0) == 97",
    "self.name.matches('^(?!kube)')",
    "string(self.min) + '!' == '1!'",
    'self.old.getFullYear() == 2026',
    '!has(self.nothing)',
  ];
  for (const expression of expressions) {
    const spec = (text: string) => ({ type: 'object', properties, ...rule(text) });
    t.not(definitionErrors(spec(expression)).length, 0, `refused if new: ${expression}`);
    t.same(errorsOf(spec(expression), value), [], expression);
    t.match(errorsOf(spec(`!(${expression})`), value), [/failed rule/]);
  }
});

t.test('rules: error messages and paths', async (t) => {
  const value = { min: 5, max: 3 };
  const said = (more: Partial<ValidationRule>) =>
    errorsOf({ ...FIELDS, ...rule('self.min <= self.max', more) }, value);
  t.same(said({ message: 'no' }), ['spec: Invalid value: "object": no']);
  const messageExpression = '"min is " + string(self.min)';
  const values = { type: 'object', additionalProperties: { ...whole, ...rule('false') } };
  t.match(errorsOf(values, { key: 1 }), [/^spec\[key\]: Invalid value: "integer"/]);
  t.same(said({ message: 'no', messageExpression }), ['spec: Invalid value: "object": min is 5']);
  t.same(said({ reason: 'FieldValueForbidden', fieldPath: '.min', message: 'no' }), [
    'spec.min: Forbidden: no',
  ]);
  t.match(errorsOf({ ...FIELDS, ...rule('self.min < 1') }, {}), [
    /^spec: Invalid value: "object": no such key: min evaluating rule: self.min < 1$/,
  ]);
});

t.test('rules: transition rules use oldSelf', async (t) => {
  const fixed = { type: 'string', ...rule('self == oldSelf', { message: 'is immutable' }) };
  const spec = (inner: JSONSchemaProps) => ({ type: 'object', properties: { a: inner } });
  t.same(errorsOf(spec(fixed), { a: 'x' }), [], 'not asked when there is none');
  t.same(errorsOf(spec(fixed), { a: 'x' }, { a: 'x' }), []);
  const refused = ['spec.a: Invalid value: "string": is immutable'];
  t.same(errorsOf(spec(fixed), { a: 'x' }, { a: 'y' }), refused);
  const once = rule('!oldSelf.hasValue() || oldSelf.value() == self', { optionalOldSelf: true });
  t.same(errorsOf(spec({ ...text, ...once }), { a: 'x' }), []);
  t.equal(errorsOf(spec({ ...text, ...once }), { a: 'x' }, { a: 'y' }).length, 1);
  const item = { ...PORT, ...rule('self.port >= oldSelf.port') };
  const keys = { 'x-kubernetes-list-type': 'map', 'x-kubernetes-list-map-keys': ['name'] };
  const list = spec({ type: 'array', items: item, maxItems: 5, ...keys });
  const before = {
    a: [
      { name: 'x', port: 5 },
      { name: 'y', port: 5 },
    ],
  };
  const after = {
    a: [
      { name: 'y', port: 4 },
      { name: 'x', port: 6 },
    ],
  };
  t.match(errorsOf(list, after, before), [/^spec.a\[0\]: /], 'items are followed by their keys');
  const atomic = { ...spec(fixed), 'x-kubernetes-map-type': 'atomic' };
  t.same(definitionErrors(atomic), [], 'fields of an atomic map are correlated');
  t.same(errorsOf(atomic, { a: 'x' }, { a: 'y' }), refused);
  const small = { ...whole, ...rule('self < 5') };
  t.same(errorsOf(spec(small), { a: 9, b: 1 }, { a: 9 }), [], 'what was let in may stay');
});

t.test('rules: invalid ones are refused with their definition', async (t) => {
  const of = (expression: string, more: Partial<ValidationRule> = {}) =>
    definitionErrors({ ...FIELDS, ...rule(expression, more) });
  t.match(of('self.nothing == 1'), [
    /compilation failed: ERROR: <input>:1:5: undefined field 'nothing'\n \| self.nothing == 1\n \| \.{4}\^$/,
  ]);
  t.match(of('self.min'), [/cel expression must evaluate to a bool/]);
  t.match(of('self.min +'), [/compilation failed/]);
  t.match(of('true', { messageExpression: '1' }), [/messageExpression must evaluate to a string/]);
  t.match(of('true', { fieldPath: '.nothing' }), [
    /fieldPath: Invalid value: ".nothing": must be a valid path/,
  ]);
  const atomic = { type: 'array', items: { ...text, ...rule('self == oldSelf') }, maxItems: 5 };
  t.match(definitionErrors({ type: 'object', properties: { a: atomic } }), [
    /uncorrelatable portion/,
  ]);
  const long = (more: object) => {
    const a = { type: 'array', items: text, ...more };
    const loops = 'self.a.all(x, self.a.all(y, x == y))';
    return definitionErrors({ type: 'object', properties: { a }, ...rule(loops) });
  };
  t.match(long({}), [/Forbidden: estimated rule cost exceeds budget by factor of more than 100x/]);
  t.same(long({ maxItems: 10, items: { ...text, maxLength: 10 } }), []);
  const dear = { type: 'array', items: { type: 'integer' }, ...rule('self.all(x, x > 0)') };
  const several = Object.fromEntries(Array.from({ length: 17 }, (_, at) => [`l${at}`, dear]));
  const total = definitionErrors({ type: 'object', properties: several });
  t.equal(total.length, 5, 'four of those that have a part in it, and the whole');
  t.match(total[0], /l0\]\.x-kubernetes-validations\[0\]\.rule: Forbidden: contributed to/);
  t.match(total[4], /estimated rule cost total for entire OpenAPIv3 schema exceeds budget by/);
});

t.test('rules and patterns: evaluation always terminates', async (t) => {
  const evil = `${'a'.repeat(60)}!`;
  const matching = { ...text, ...rule('self.matches("^(a+)+$")') };
  t.match(errorsOf(matching, evil), [/failed rule/]);
  t.same(errorsOf(matching, 'aaa'), []);
  t.match(errorsOf({ ...text, pattern: '^(a+)+$' }, evil), [/should match/]);
  t.strictSame(errorsOf({ ...text, ...rule('self.find("^(a+)+$") == ""') }, evil), []);
});

t.test('rules: evaluation stops at the cost limit of upstream', async (t) => {
  const ports = (count: number) => Array.from({ length: count }, (_, port) => ({ port }));
  const list = (...rules: string[]): JSONSchemaProps => {
    const validations = rules.map((one) => ({ rule: one }));
    return { type: 'array', items: PORT, 'x-kubernetes-validations': validations };
  };
  const pairs = 'self.all(x, self.all(y, x.port + y.port >= 0))';
  t.same(errorsOf(list(pairs), ports(100)), []);
  const stopped = (expression: string) =>
    `spec: Invalid value: "array": 'operation cancelled: actual cost limit exceeded': no further validation rules will be run due to call cost exceeds limit for rule: ${expression}`;
  t.same(errorsOf(list(pairs, 'false'), ports(400)), [stopped(pairs)], 'nor is the next rule run');
  const others = [
    'self.exists(x, self.exists(y, x.port + y.port < 0))',
    'self.map(x, self.filter(y, x.port > y.port).size()).size() > 0',
    'self.all(i, x, self.exists(j, y, j == 999 && x.port >= 0))',
    'self.all(x, self.all(y, self.all(z, x.port + y.port + z.port >= 0)))',
  ];
  for (const expression of others) {
    t.same(errorsOf(list(expression), ports(1000)), [stopped(expression)]);
  }
  const texts = { type: 'object', properties: { t: text, l: { type: 'array', items: text } } };
  const value = { t: 'a'.repeat(200_000), l: Array.from({ length: 2_000 }, (_, at) => `${at}`) };
  for (const expression of ['self.l.all(x, !self.t.matches(x))', 'self.l.all(x, x in self.l)']) {
    const found = errorsOf({ ...texts, ...rule(expression) }, value);
    t.same(found, [stopped(expression).replace('array', 'object')]);
  }
  const many = Array.from({ length: 12 }, () => 'self.all(x, self.all(y, x.port >= 0))');
  t.match(errorsOf(list(...many), ports(390)), [/"array": validation failed due to running out/]);
});
