import { existsSync, readFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import t from 'tap';
import { LABEL } from '../../../agents/node/pods/common/labels.ts';
import { AffectedHosts } from '../../../src/lab/chaos/affected-hosts.ts';
import { concludeRun } from '../../../src/lab/chaos/evidence.ts';
import { History } from '../../../src/lab/chaos/history.ts';
import { Availability, Containers, Leaders } from '../../../src/lab/chaos/observers.ts';
import {
  describeVerdict,
  LAWS,
  type Law,
  passed,
  type Verdict,
} from '../../../src/lab/chaos/verdict.ts';
import { testdir } from '../../support/testdir.ts';

const operations = {
  writes: 10,
  reads: 9,
  conflicts: 1,
  refused: 2,
  unknown: 3,
  unreached: 4,
  events: 10,
  watches: 2,
};
const none = Object.fromEntries(
  Object.keys(LAWS).map((law) => [law, []]),
) as unknown as Verdict['violations'];
const GOOD: Verdict = {
  seed: 7,
  durationMs: 60_000,
  operations,
  steps: [
    { kinds: ['kill'], pauseMs: 100, recoveryMs: 900 },
    { kinds: ['kill', 'clock'], pauseMs: 300, recoveryMs: 1_000 },
  ],
  terms: 3,
  containers: 5,
  churn: { scaled: 1, rolled: 1, deleted: 1 },
  longestPauseMs: 300,
  violations: none,
};

t.test('chaos: a run passes without violations', async (t) => {
  t.ok(passed(GOOD));
  const lines = describeVerdict(GOOD).join('\n');
  t.match(lines, /kill +2 +0\.30 s, +0\.30 s +1\.00 s/, 'a line for each kind of fault');
  t.match(lines, /ok {3}lost writes: 0/);
  t.notMatch(lines, /FAIL/);
});

t.test('chaos: a run fails by any law, and the verdict lists the violations', async (t) => {
  for (const law of Object.keys(LAWS) as Law[]) {
    const broken = Array.from({ length: 12 }, (_, at) => `violation ${at}`);
    const verdict = { ...GOOD, violations: { ...none, [law]: broken } };
    t.notOk(passed(verdict), law);
    const lines = describeVerdict(verdict).join('\n');
    t.match(lines, `FAIL ${LAWS[law]}: 12`);
    t.match(lines, /violation 9\n {7}and 2 more/);
  }
});

t.test('chaos: the longest pause of writes is that which overlaps with the fault', async (t) => {
  const availability = new Availability(0);
  for (const atMs of [50, 120, 1_000, 1_010, 4_000]) availability.acknowledged(atMs);
  t.equal(availability.longest(0, 4_000), 2_990);
  t.equal(availability.longest(0, 100), 0, 'a gap below the pace of clients is none');
  t.equal(availability.longest(200, 900), 880, 'also when the fault is shorter than the pause');
  t.equal(availability.longest(4_000, 4_010), 10, 'one that has ended before does not count');
  t.equal(availability.longest(4_000, 9_000), 5_000, 'a pause that goes on counts as well');
});

t.test('chaos: a term with two leaders is detected, a leader reported twice is none', async (t) => {
  const leaders = new Leaders();
  leaders.claim(1, 'node1');
  leaders.claim(1, 'node1');
  leaders.claim(2, 'node2');
  t.strictSame([leaders.terms, leaders.duplicates], [2, []]);
  const log = testdir(t, {
    'skein.log': [
      '{"level":"info","node":"node3","kind":"gained","term":2,"msg":"leadership gained"}',
      '{"level":"info","node":"node3","kind":"lost","term":2,"msg":"leadership lost"}',
      'no JSON at all',
    ].join('\n'),
  });
  await leaders.readLog(`${log}/skein.log`);
  t.strictSame(leaders.duplicates, ['term 2 was led by node2 and node3']);
});

t.test('chaos: errors of a host are excused during a fault and shortly after', async (t) => {
  const affected = new AffectedHosts();
  const before = performance.now();
  t.notOk(affected.isExcused('node1', before));
  const over = affected.begin(['node1']);
  t.ok(affected.isExcused('node1', before));
  t.notOk(affected.isExcused('node2', before));
  over();
  t.ok(affected.isExcused('node1', before), 'what began before the end of the fault is excused');
  t.notOk(affected.isExcused('node1', performance.now() + 60_000));
});

t.test('chaos: a new container is needless unless its host has lost the former one', async (t) => {
  const affected = new AffectedHosts();
  let answer = Promise.resolve([] as object[]);
  const containers = new Containers({ runningContainers: () => answer } as never, affected);
  const labels = { [LABEL.podUid]: 'uid', [LABEL.type]: 'container', [LABEL.container]: 'web' };
  const look = (id: string, answers = true) => {
    answer = answers ? Promise.resolve([{ id, labels }]) : Promise.reject(new Error('down'));
    return containers.look('node1');
  };
  await look('1');
  await look('1');
  await look('2', false);
  const interrupted = look('3');
  affected.loseContainers('node1');
  await interrupted;
  await look('4');
  t.strictSame([containers.needless, containers.known, containers.looks], [[], 1, 3]);
  await look('5');
  t.strictSame(containers.needless, ['container/web of pod uid on node1 was made anew']);
});

t.test('chaos: a run that has sampled nothing does not pass', async (t) => {
  const idle = ['writes', 'reads', 'events'].map((key) => ({
    operations: { ...operations, [key]: 0 },
  }));
  for (const lack of [{ steps: [] }, { terms: 0 }, { containers: 0 }, ...idle]) {
    t.notOk(passed({ ...GOOD, ...lack }));
    t.match(describeVerdict({ ...GOOD, ...lack }).at(-1), /^NONE /);
  }
});

for (const leftovers of [[], ['link sk0']]) {
  t.test(`chaos: logs are kept only if the run fails: ${leftovers.length} leftovers`, async (t) => {
    const root = testdir(t, { lab: { node1: { 'skein.log': 'the last words' } } });
    const directory = (host: string) => `${root}/lab/${host}`;
    const cluster = { machines: ['node1'], witness: undefined, directory };
    const takeDown = () => rm(`${root}/lab`, { recursive: true }).then(() => leftovers);
    const { verdict, kept } = await concludeRun(
      { cluster, history: new History(), journal: [], verdict: GOOD },
      { below: `${root}/kept`, takeDown, report: () => {} },
    );
    t.equal(passed(verdict), leftovers.length === 0);
    t.equal(existsSync(`${root}/kept`), leftovers.length > 0);
    if (kept === undefined) return;
    t.equal(readFileSync(`${kept}/node1/skein.log`, 'utf8'), 'the last words');
    t.match(readFileSync(`${kept}/verdict.json`, 'utf8'), 'link sk0');
  });
}
