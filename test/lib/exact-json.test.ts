/** Integers of 64 bits in JSON. */

import t from 'tap';
import { atOnce } from '../../src/lib/event-loop/time-budget.ts';
import {
  parseJson,
  parseJsonInSteps,
  stringifyJsonInSteps,
  toBigInt,
} from '../../src/lib/exact-json.ts';

const ODD = '9007199254740993';

t.test('exact JSON: a long integer is written as it was read, at every offset', async (t) => {
  const integers = [ODD, `-${ODD}`, '9223372036854775807', '-9223372036854775808', `${2n ** 60n}`];
  const texts = integers.flatMap((digits) => [
    digits,
    `{"__proto__":${digits},"日本":[${digits},"é\\\\",${digits}]}`,
    ...Array.from({ length: 33 }, (_, n) => `["${'1'.repeat(n)}",${digits},1,${digits},${digits}]`),
  ]);
  t.strictSame(
    texts.map((text) => JSON.stringify(parseJson(text))),
    texts,
  );
  t.strictSame(parseJson(`{ "a" :\n\t${ODD}\n}`), { a: BigInt(ODD) });
});

t.test('exact JSON: everything else is read as by JSON.parse', async (t) => {
  for (const text of [
    `{"a":"{\\"b\\":${ODD}}"," ${ODD} ":"${ODD}"}`,
    `[0.${ODD},${ODD}.5,${ODD}e2,1e-${ODD}]`,
    '[9007199254740991,1000000000000000000,9223372036854775808,123456789012345678901]',
    `{"a":${ODD},"a":1}`,
  ]) {
    t.strictSame(parseJson(text), JSON.parse(text), text);
  }
  t.throws(() => parseJson(`[${ODD},`), SyntaxError);
  t.doesNotThrow(() => parseJson(`${'['.repeat(50_000)}${ODD}${']'.repeat(50_000)}`));
});

t.test('exact JSON: a number stands for the digits that it is written with', async (t) => {
  t.equal(toBigInt(parseJson('3546343826724306000') as number), 3546343826724306000n);
});

t.test('exact JSON: many long integers are written and read in steps', async (t) => {
  const list = Array.from({ length: 6000 }, () => BigInt(ODD));
  const value = { 'a"': [undefined, null, {}, 1.5, '\n'], absent: undefined, list };
  const text = atOnce(stringifyJsonInSteps(value));
  t.equal(text, JSON.stringify(value));
  t.ok([...stringifyJsonInSteps(value)].length > 10);
  t.ok([...parseJsonInSteps(text)].length > 10);
  t.strictSame([...stringifyJsonInSteps([BigInt(ODD)]), ...parseJsonInSteps('[1]')], []);
});
