/** The checks of messages from other nodes. */

import t from 'tap';
import * as v from 'valibot';
import {
  amount,
  exactObject,
  expectValid,
  finite,
  listOf,
  matching,
  recordOf,
} from '../../src/lib/schema.ts';

const INHERITED = ['constructor', '__proto__', 'prototype'].map((key) => ({ [key]: 'x' }));

const CASES: Readonly<Record<string, readonly [v.GenericSchema, unknown[], unknown[]]>> = {
  finite: [finite, [-1, 0.5], [Number.NaN, Infinity, '1']],
  amount: [amount, [0, 0.5], [-1, Number.NaN, Infinity, '1']],
  matching: [matching(/^a$/), ['a'], ['b', ['a']]],
  listOf: [listOf(amount, 2), [[], [1, 2]], [[1, 2, 3], [-1], { length: 0 }]],
  exactObject: [
    exactObject({ a: v.optional(amount) }),
    [{}, { a: 1 }],
    [[], null, { a: null }, { b: 1 }, ...INHERITED],
  ],
  recordOf: [recordOf(amount), [{}, { constructor: 1 }], [[], null, { a: -1 }, ...INHERITED]],
};

for (const [name, [schema, valid, invalid]] of Object.entries(CASES)) {
  t.test(`schema: ${name} accepts only what fits`, async (t) => {
    const accepted = [...valid, ...invalid].filter((value) => v.is(schema, value));
    t.strictSame(accepted, valid);
  });
}

t.test('schema: the items of a list that is too long are not read', async (t) => {
  const item = v.custom(() => t.fail('an item was checked'));
  t.notOk(v.safeParse(listOf(item, 1), [1, 2]).success);
});

t.test('schema: expectValid returns the value itself, with a read-only type', async (t) => {
  const value = { sizes: [1], ofLaterRelease: true };
  const valid = expectValid(v.object({ sizes: listOf(amount, 2) }), value, 'the report');
  t.equal(valid, value);
  valid.sizes satisfies readonly number[];
  // @ts-expect-error: the list is read-only.
  valid.sizes satisfies number[];
  // @ts-expect-error: the items are numbers.
  valid.sizes satisfies readonly string[];
});

t.test('schema: expectValid names the field, in a short and printable form', async (t) => {
  const schema = exactObject({ sizes: listOf(amount, 2) });
  const refuses = (value: unknown, message: RegExp) =>
    t.throws(() => expectValid(schema, value, 'it'), { code: 'data-damaged', message });
  refuses(null, /^it is malformed$/);
  refuses({ sizes: [1, -1] }, /^it is malformed at sizes\.1$/);
  refuses({ sizes: [], [`\u001b${'x'.repeat(500)}`]: 1 }, /^it is malformed at \?x{99}$/);
});
