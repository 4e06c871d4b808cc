/** The ways to write a value of each type: those that Go accepts, and some that it just refuses. */

import type { Random } from '../../../../src/lib/random.ts';

/** A scalar with the texts that stand for it in a body. */
export type Spelled = { readonly $json: string; readonly $yaml: string };

export type Scalar =
  | 'quantity'
  | 'int-or-string'
  | 'time'
  | 'micro-time'
  | 'duration'
  | 'bytes'
  | 'int32'
  | 'int64'
  | 'number'
  | 'boolean'
  | 'text';

type Spellings = { readonly usual: readonly unknown[]; readonly odd: readonly unknown[] };

const ODD_CHANCE = 0.15;

const spelled = (json: string, yaml = json): Spelled => ({ $json: json, $yaml: yaml });
/** Literals that are the same in JSON and YAML. */
const literals = (texts: string): readonly Spelled[] => texts.split(' ').map((one) => spelled(one));
const strings = (texts: string): readonly string[] => texts.split(' ');
/** Strings that have no quotes in YAML. */
const bare = (texts: string): readonly Spelled[] =>
  strings(texts).map((one) => spelled(JSON.stringify(one), one));

const INTEGERS = [
  ...literals('0 1 2 3 10 60 443 1000 -0'),
  ...[spelled('16', '0x10'), spelled('8', '010'), spelled('8', '0o10'), spelled('5', '0b101')],
  ...[spelled('1000', '1_000'), spelled('5', '+5'), spelled('2', '2.0'), spelled('100', '1e2')],
];
const ODD_INTEGERS = [...literals('-1 1.0 1e3 10e-1 1.5 0.0 2147483647 2147483648 true'), '1'];

const SPELLINGS: Readonly<Record<Scalar, Spellings>> = {
  quantity: {
    usual: [
      ...strings('1 0 100m 1000m 0.1 .5 5. 1.0 +1 01 1.50 1500m 1k 1000k 1.5k 1M 100n 5u 0m 0Gi'),
      ...strings('1Ki 1024Mi 1.5Gi 0.5Ki 0.1Mi 1000Ki 01Gi +1Gi 1.0Gi 8Ei 1E 1.001 1.500 0.0001'),
      ...strings('1e3 1E3 1e+3 1e0 12e6 1e-3 1.5e3 15e2 1e03 1e-10 0.0000000001 1e18 100e-3'),
      ...strings('9223372036854775807 9007199254740993 1234567890123456789m'),
      ...literals('1 2 0.5 1.0 1e3 1E3 1.50 2e-1 1000 1000000 9007199254740993 0.0000001'),
      ...bare('1Gi 250m'),
      ' 1',
      '1Gi ',
    ],
    odd: [
      ...strings('-1 -0 -1.5Gi 1K 1ki 1mi 1Mb 1e 1e1.5 1.2.3 0x10 1,5 Gi m . + - e3 1_000'),
      ...strings('1e19 1e30 1e100 1e-100 10E 1000E 9223372036854775808 16Ei'),
      ...literals('true [] {} 1e21 "\\u0031"'),
      ...['', '1 Gi', '1\n'],
    ],
  },
  'int-or-string': {
    usual: [...INTEGERS, ...strings('http 25% 100% 0% 025%'), ...bare('50% web')],
    odd: [...ODD_INTEGERS, ...strings('80 0 +5% 1.5% 101% -1%'), '', ' 5%', spelled('{}')],
  },
  time: {
    usual: [
      ...strings('2020-01-02T03:04:05Z 2020-01-02T03:04:05.9Z 2020-01-02T03:04:05.123456789Z'),
      ...strings(
        '2020-01-02T03:04:05+02:00 2020-01-01T23:59:59.999-05:30 2020-02-29T00:00:00-00:00',
      ),
      ...strings('2020-01-02T03:04:05,5Z 2020-01-02T3:04:05Z 2020-01-02T03:04:05+24:00'),
      ...strings('1970-01-01T00:00:00Z 1969-12-31T23:59:59.5Z 9999-12-31T23:59:59Z'),
      ...strings('0001-01-01T00:00:00Z 0099-01-01T00:00:00+01:00'),
      ...bare('2020-01-02T03:04:05Z 2020-01-02T03:04:05.5+01:00'),
    ],
    odd: [
      ...strings('2020-01-02t03:04:05z 2020-01-02T03:04:05 2020-01-02T03:04:05+0200 2020-01-02'),
      ...strings('2021-02-29T00:00:00Z 2020-04-31T00:00:00Z 2020-13-01T00:00:00Z'),
      ...strings('2020-01-02T24:00:00Z 2016-12-31T23:59:60Z 2020-01-02T03:04:05.Z'),
      ...['', '2020-01-02 03:04:05Z', spelled('0'), ...bare('2020-01-02')],
    ],
  },
  'micro-time': {
    usual: [
      ...strings('2020-01-02T03:04:05.000000Z 2020-01-02T03:04:05.123456+02:00'),
      ...strings('2020-01-02T03:04:05,123456Z 1969-12-31T23:59:59.999999Z'),
      ...strings('0001-01-01T00:00:00.000000Z 2020-01-02T3:04:05.000001-00:30'),
      ...bare('2020-01-02T03:04:05.500000Z'),
    ],
    odd: ['', ...strings('2021-02-29T00:00:00.000000Z 2020-01-02t03:04:05.000000z')],
  },
  duration: {
    usual: strings('1s 1h30m 1.5h .5s 0 -5m +5m 100ms 1us 1µs 1ns 1d 2w 3days 1m1m'),
    odd: [...strings('1 s 1x 1S 1e3s P1D'), '', '1 h', '1h 30m', spelled('5')],
  },
  bytes: {
    usual: [
      ...strings('eA== eHk= eHl6 eB== /+8='),
      ...['', 'eHl6\neA==', 'eA==\r\n', spelled('[120,121]'), spelled('[]')],
      spelled('"eA=="', '!!binary ZUE9PQ=='),
    ],
    odd: [...strings('eA eA= _-8= eA==eA== ='), 'eA ==', ...literals('[256] [-1] ["x"] [null] 1')],
  },
  int32: { usual: INTEGERS, odd: [...ODD_INTEGERS, ...literals('-2147483648 -2147483649')] },
  int64: {
    usual: [
      ...INTEGERS,
      ...literals('600 3600 4294967296 9007199254740993 9223372036854775807'),
      spelled('9223372036854775807', '0x7fffffffffffffff'),
    ],
    odd: [...ODD_INTEGERS, ...literals('-9223372036854775808 18446744073709551616 1e18 1e19')],
  },
  number: {
    usual: literals('0 1 1.0 0.5 1e3 1E-2 -0.0 0.1234567890123456789 9007199254740993 1e21 1e-7'),
    odd: ['1', ...literals('true 1e999')],
  },
  boolean: {
    usual: [
      ...literals('true false'),
      ...strings('yes on Y True').map((word) => spelled('true', word)),
      ...strings('no OFF n FALSE').map((word) => spelled('false', word)),
    ],
    odd: ['true', ...literals('0 1')],
  },
  text: {
    usual: [
      ...['', ' a ', 'a\nb\n', '<a&b>', 'é😀', '\u2028', '\u0000', '\u007f', '"\\', 'null', '1'],
      ...literals('"\\u00e9" "\\u00E9\\t"'),
      spelled('"\\ud83d\\ude00"', '"\\U0001F600"'),
      ...[spelled('"\\ud83d"', '"\\ufffd"'), spelled('"\\/"', '"\\x2f"')],
      ...[spelled('"it\'s"', "'it''s'"), spelled('"1"', '!!str 1')],
      ...bare('1.2.3 1:30 2020-01-02 0x 1e a#b ='),
    ],
    odd: [...literals('1 true 1.0'), ...bare('yes 010 1e3 .inf 0o8 08')],
  },
};

/** One spelling of a value of the type. */
export function spellingOf(random: Random, type: Scalar): unknown {
  const { usual, odd } = SPELLINGS[type];
  return random.pick(random.chance(ODD_CHANCE) ? odd : usual);
}

export const isSpelled = (value: unknown): value is Spelled =>
  typeof value === 'object' && value !== null && '$json' in value;
