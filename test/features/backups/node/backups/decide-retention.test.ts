import t from 'tap';
import type { Retention } from '../../../../../src/features/backups/kinds/backup-schedule.ts';
import {
  decideRetention,
  type StoredRun,
} from '../../../../../src/features/backups/node/backups/decide-retention.ts';

/** `claims` lists what it has, and with a `-` what has failed. */
function run(day: string, ...claims: string[]): StoredRun {
  const part = { namespace: 'n', snapshot: '', bytes: 0, format: 'tar' } as const;
  return {
    run: day,
    timeMs: Date.parse(`2026-${day.includes('T') ? day : `${day}T02`}:00Z`),
    images: [],
    volumes: claims.flatMap((claim) => (claim.startsWith('-') ? [] : { ...part, claim })),
    failed: claims.flatMap((claim) =>
      claim.startsWith('-') ? { part: `volume n/${claim.slice(1)}`, message: '' } : [],
    ),
  };
}

/** The last of `runs` is the current one. */
function kept(runs: StoredRun[], retention: Retention, timeZone = 'UTC'): string {
  const terms = { retention, timeZone, current: runs.at(-1)?.run ?? '', inUse: [] };
  return decideRetention(runs.toReversed(), terms)
    .map((one) => one.run)
    .join(' ');
}

t.test('retention: keeps the last run of each period that has one', async (t) => {
  // The first of March was a Sunday.
  const runs = ['01-10', '02-28', '03-01', '03-02', '03-02T23'].map((day) => run(day));
  t.equal(kept(runs, { last: 2 }), '03-02T23 03-02');
  t.equal(kept(runs, { hourly: 2 }), '03-02T23 03-02');
  t.equal(kept(runs, { daily: 2 }), '03-02T23 03-01');
  t.equal(kept(runs, { daily: 2 }, 'Asia/Tokyo'), '03-02T23 03-02');
  t.equal(kept(runs, { weekly: 3 }), '03-02T23 03-01 01-10');
  t.equal(kept(runs, { monthly: 2, yearly: 5 }), '03-02T23 02-28');
});

t.test('retention: keeps whole runs, and the last copy of what fails', async (t) => {
  const runs = [
    run('03-01', 'x'),
    run('03-02', '-x', 'y'),
    run('03-03', '-x', '-y'),
    run('03-04', '-x', '-y'),
  ];
  t.equal(kept(runs, { last: 1 }), '03-04 03-02 03-01');
  t.equal(kept([run('03-01'), run('03-02', '-x')], { last: 1 }), '03-02 03-01');
  t.equal(kept([...runs, run('03-05', 'x', 'y')], { last: 1 }), '03-05');
});

t.test('retention: keeps the latest runs when the clock has gone back', async (t) => {
  t.equal(kept([run('12-01'), run('01-01')], { daily: 1 }), '01-01');
  t.equal(kept([run('12-01'), run('01-01'), run('01-02')], { daily: 2 }), '01-02 01-01');
});

t.test('retention: keeps the last copy of an image only while images fail', async (t) => {
  const old = { ...run('03-01', '-x'), images: [{ snapshot: '', bytes: 0, names: ['shop:1'] }] };
  const failing = (part: string) => ({ ...run('03-02'), failed: [{ part, message: '' }] });
  t.equal(kept([old, failing('image shop:1')], { last: 1 }), '03-02 03-01');
  t.equal(kept([old, failing('image *')], { last: 1 }), '03-02 03-01');
  t.equal(kept([old, failing('image other:1')], { last: 1 }), '03-02');
});

t.test('retention: a torn copy does not displace the last consistent one', async (t) => {
  const current = run('03-02', 'x', '-x');
  const torn = { ...current, volumes: current.volumes.map((one) => ({ ...one, isTorn: true })) };
  t.equal(kept([run('03-01', 'x', '-y'), torn], { last: 1 }), '03-02 03-01');
});
