/** The pure parts, beside naive twins and the real grep. */

import { spawnSync } from 'node:child_process';
import fc from 'fast-check';
import t from 'tap';
import { logFormat } from '../../../agents/node/pods/runtime/logs/log-formats.ts';
import { decideDrops, FILES_MAX } from '../../../src/features/logs/keep/retention.ts';
import { isSelected, recordOf } from '../../../src/features/logs/keep/run-record.ts';
import type { Pattern } from '../../../src/features/logs/lines/grep.ts';
import { type Line, mergeByTime } from '../../../src/features/logs/lines/merge.ts';
import { SEARCH_KINDS } from '../../../src/features/logs/protocol/search.ts';
import { entryPattern } from '../../../src/features/logs/search/entry-pattern.ts';
import { criEntryOf, entryOf, podOf } from './log-files.ts';

const sum = (files: readonly { bytes: number }[]) => files.reduce((all, one) => all + one.bytes, 0);

t.test(
  'retention: the rest fits, and a namespace within an equal share loses nothing',
  async () => {
    const file = fc.record({
      namespace: fc.constantFrom('a', 'b', 'c'),
      endedAtMs: fc.nat(9),
      age: fc.nat(4),
      bytes: fc.integer({ min: 1, max: 400 }),
    });
    const property = fc.property(fc.array(file, { maxLength: 30, size: 'max' }), (files) => {
      const drops = decideDrops(files, 900);
      const isOver = (name: string) => sum(files.filter((one) => one.namespace === name)) > 300;
      return sum(files) - sum(drops) <= 900 && drops.every(({ namespace }) => isOver(namespace));
    });
    fc.assert(property);
  },
);

t.test("retention: a flood of tiny files drops none of another namespace's", async (t) => {
  const file = (namespace: string, endedAtMs: number) => ({
    namespace,
    endedAtMs,
    age: 0,
    bytes: 1,
  });
  const flood = Array.from({ length: FILES_MAX + 1 }, (_, at) => file('flood', 1 + at));
  t.same(decideDrops([file('quiet', 0), ...flood], 2 ** 30), flood.slice(0, 2));
});

t.test('selection: a run is found by its workload, also if its pod was unknown', async (t) => {
  const namesOf = (pod: string, metadata: ReturnType<typeof podOf> | undefined) => {
    const run = { id: '1', namespace: 'n', namespaceUid: 'u', pod, podUid: 'p', container: 'c' };
    const record = recordOf({ ...run, restartCount: 0, createdAtMs: 0, metadata }, undefined);
    const search = { namespace: 'n', namespaceUid: 'u', namespaceAt: '' };
    return SEARCH_KINDS.flatMap((kind) =>
      ['shop', 'shop-api']
        .filter((name) => isSelected(record, { ...search, workload: { kind, name } }))
        .map((name) => `${kind}/${name}`),
    );
  };
  const hashed = podOf('ReplicaSet/shop-api-7c9', { 'pod-template-hash': '7c9' });
  t.same(namesOf('shop-api-7c9-x2k4p', hashed), ['Deployment/shop-api']);
  t.same(namesOf('shop-api-x2k4p', podOf('ReplicaSet/shop-api')), ['ReplicaSet/shop-api']);
  t.same(namesOf('shop-30000000-x2k4p', podOf('Job/shop-30000000')), ['CronJob/shop']);
  t.same(namesOf('shop-0', podOf('StatefulSet/shop')), ['StatefulSet/shop']);
  t.same(namesOf('shop-0', undefined), ['StatefulSet/shop']);
  t.same(namesOf('shop-agent-x2k4p', undefined), []);
  t.same(namesOf('shop', undefined), ['Pod/shop']);
});

t.test(
  'merge: it yields every line by time, and starts a stream only when it is due',
  async (t) => {
    const input = (times: readonly number[], source: number) => ({
      from: `${times[0] ?? 100}`,
      lines: (async function* () {
        const lines = times.map((time) => ({ source, time: `${time}` }) as Line);
        for (let at = 0; at < lines.length; at += 3) yield lines.slice(at, at + 3);
      })(),
    });
    const merged = async (streams: number[][], openMax = 99) =>
      (await Array.fromAsync(mergeByTime(streams.map(input), openMax)))
        .flat()
        .map((one) => +one.time);
    const times = fc.array(fc.integer({ min: 100, max: 130 }));
    const property = fc.asyncProperty(fc.array(times), fc.boolean(), async (streams, isOrdered) => {
      // A clock that was set back leaves a stream out of order, and must cost no line.
      const lines = await merged(isOrdered ? streams.map((one) => one.toSorted()) : streams);
      return `${isOrdered ? lines : lines.toSorted()}` === `${streams.flat().sort()}`;
    });
    await fc.assert(property);
    const inTurn = Array.from({ length: 50 }, (_, at) => [100 + 2 * at, 101 + 2 * at]);
    t.equal((await merged(inTurn, 1)).length, 100);
    await t.rejects(
      merged(
        [
          [100, 101, 102, 109],
          [101, 109],
        ],
        1,
      ),
      /more than 1 containers/,
    );
  },
);

/** The numbers of the lines that the real grep matches; undefined if it refuses the pattern. */
function grep(lines: string, { text, ignoreCase }: Pattern, locale: string): string[] | undefined {
  const options = { input: lines, env: { PATH: process.env['PATH'], LC_ALL: locale } };
  const { stdout, status } = spawnSync(
    'grep',
    [ignoreCase ? '-anEi' : '-anE', '-e', text],
    options,
  );
  return status === 2 ? undefined : (`${stdout}`.match(/^\d+/gm) ?? []);
}

for (const [format, encode] of [
  ['json-file', entryOf],
  ['cri', criEntryOf],
] as const) {
  const entriesOf = (texts: readonly string[]) => texts.map((one) => encode([0, one])).join('');

  t.test(`entry pattern, ${format}: it discards entries, also without a plain word`, async (t) => {
    const entries = entriesOf(['E0101 took=1234', 'I0101 took=12 "E"', 'Größe <7>']);
    const cases = {
      'took=[0-9]{4}': '1',
      '^[EW]': '1',
      '[0-9]{4}$': '1',
      '[0-9]:': '',
      'öß|x': '3',
    };
    for (const [text, expected] of Object.entries(cases)) {
      const pattern = { text, ignoreCase: false };
      t.equal(
        `${grep(entries, { ...pattern, text: `${entryPattern(pattern, logFormat(format))}` }, 'C')}`,
        expected,
        text,
      );
    }
    for (const text of ['a{1', '*a', 'a)b', '^*'])
      t.equal(entryPattern({ text, ignoreCase: false }, logFormat(format)), undefined, text);
  });

  t.test(`entry pattern, ${format}: it discards no entry that the real grep matches`, async () => {
    const letters = [...'abBéÉ€"<\\.1] \tn\x1b'];
    const texts = fc.sample(fc.string({ unit: fc.constantFrom(...letters), maxLength: 6 }), 3_000);
    const signs = String.raw`a | ( ) (a|.) (.)\1 * + ? {0,1} {2} [^a] []a] [é<] [[:alpha:]] \. \\ \w \W \s \b \B \< ^ $ { [`;
    const unit = fc.constantFrom(...letters, ...signs.split(' '));
    const patterns = fc.record({
      text: fc.string({ unit, maxLength: 5 }),
      ignoreCase: fc.boolean(),
    });
    const [messages, entries] = [`${texts.join('\n')}\n`, entriesOf(texts)];
    const losesNone = (pattern: Pattern) => {
      const text = entryPattern(pattern, logFormat(format));
      if (text === undefined) return true;
      const passed = grep(entries, { ...pattern, text }, 'C');
      const matches = grep(messages, pattern, 'C.UTF-8');
      return !matches || (passed !== undefined && new Set(matches).isSubsetOf(new Set(passed)));
    };
    const known = [
      '^.$',
      '^..$',
      'a\\b',
      '^^a',
      '(^a*){2}b',
      'a$$',
      '^(.)\\1$',
      '^é+$',
      '^É$',
      '<"',
    ];
    const examples = known.flatMap((text) =>
      [false, true].map((ignoreCase): [Pattern] => [{ text, ignoreCase }]),
    );
    fc.assert(fc.property(patterns, losesNone), { numRuns: 150, examples });
  });
}
