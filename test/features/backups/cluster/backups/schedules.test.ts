import t from 'tap';
import {
  decideSchedule,
  isTrialDue,
  repositoryDigest,
  withDamageFound,
} from '../../../../../src/features/backups/cluster/backups/decide-schedule.ts';
import type { BackupRun, Step } from '../../../../../src/features/backups/kinds/backup-run.ts';
import type {
  BackupSchedule,
  ScheduleStatus,
} from '../../../../../src/features/backups/kinds/backup-schedule.ts';
import { objectKey } from '../../../../../src/store/keys.ts';
import { Site } from './site.ts';

const time = (text: string) => `2026-03-${text}:00Z`;
const ms = (text: string) => Date.parse(time(text));
const RAN = { lastScheduleTime: time('02T02:00'), lastSuccessfulTime: time('02T02:00') };

function schedule(status: ScheduleStatus, spec: object = {}): BackupSchedule {
  return {
    metadata: { name: 's', uid: 's', creationTimestamp: time('01T12:00') },
    spec: {
      schedule: '0 2 * * *',
      timeout: '12h',
      verifyEvery: '48h',
      repository: { url: '/a' },
      ...spec,
    },
    status,
  } as BackupSchedule;
}

function failed(end: string, step: Partial<Step> = { failures: 3 }): BackupRun {
  const steps: Step[] = [{ action: 'Volume', state: 'Failed', ...step }];
  const status = {
    phase: 'PartiallyFailed',
    startTime: time(end),
    completionTime: time(end),
    steps,
  } as const;
  return { metadata: { name: end }, spec: { schedule: 's' }, status };
}

const waiting = (name: string): BackupRun => ({ metadata: { name }, spec: { schedule: 's' } });

t.test('backups: which run starts, and how the schedule stands', async (t) => {
  const [once, twice] = [failed('02T02:10'), failed('02T02:25')];
  const failing = schedule(decideSchedule(schedule(RAN), [once], ms('02T02:10')).status);
  const cases: [string, BackupSchedule, BackupRun[], string, string][] = [
    ['the first at once', schedule({}), [], '01T12:00', 's-20260301-120000 FirstRun'],
    ['none early', schedule(RAN), [], '03T01:59', '- BackedUp'],
    ['on time', schedule(RAN), [], '03T02:00', 's-20260303-020000 BackedUp'],
    [
      'in its zone',
      schedule(RAN, { timeZone: 'Europe/Oslo' }),
      [],
      '03T01:00',
      's-20260303-010000 BackedUp',
    ],
    ['one for many missed', schedule(RAN), [], '09T09:00', 's-20260309-020000 Overdue'],
    ['none beside another', schedule(RAN), [waiting('x')], '03T02:00', '- BackedUp'],
    ['suspended', schedule(RAN, { suspend: true }), [], '03T02:00', '- Suspended'],
    ['and forgotten', schedule(RAN, { suspend: true }), [], '03T14:01', '- Overdue'],
    ['a pause', schedule(RAN), [once], '02T02:24', '- RunPartiallyFailed'],
    ['a repetition', schedule(RAN), [once], '02T02:25', 's-20260302-022500 RunPartiallyFailed'],
    ['a longer pause', failing, [once, twice], '02T03:09', '- RunPartiallyFailed'],
    ['also if the first is pruned', failing, [twice], '02T03:09', '- RunPartiallyFailed'],
    ['and its end', failing, [twice], '02T03:10', 's-20260302-031000 RunPartiallyFailed'],
    ['none in vain', schedule(RAN), [failed('02T02:10', {})], '02T09:00', '- RunPartiallyFailed'],
  ];
  for (const [title, given, runs, now, expected] of cases) {
    const { start = '-', status } = decideSchedule(given, runs, ms(now));
    t.equal(`${start} ${status.conditions?.[0]?.reason}`, expected, title);
  }
});

t.test('backups: a new leader records the run that the former one created', async (t) => {
  const { status } = decideSchedule(schedule(RAN), [waiting('s-20260303-020000')], ms('03T02:01'));
  t.equal(status.lastScheduleTime, time('03T02:00'));
});

t.test('backups: runs go on after a clock that was years ahead', async (t) => {
  const ahead = schedule({ lastScheduleTime: '2036-01-01T02:00:00Z' });
  const { start, status } = decideSchedule(ahead, [], ms('02T12:00'));
  t.equal(start, undefined);
  t.equal(status.lastScheduleTime, time('02T12:00'), 'a restart does not begin the wait again');
  t.equal(decideSchedule(schedule(status), [], ms('03T02:00')).start, 's-20260303-020000');
});

t.test('backups: a run with a date in the future hides no later failure', async (t) => {
  const runs = [failed('30T02:00', { state: 'Succeeded' }), failed('02T02:10')].map((run, at) => ({
    ...run,
    metadata: { ...run.metadata, resourceVersion: `${at + 1}` },
  }));
  t.match(decideSchedule(schedule(RAN), runs, ms('02T02:20')).status.conditions, [
    { status: 'False' },
  ]);
});

t.test(
  'backups: a trial is due by time, in a new repository, and after a failed one',
  async (t) => {
    const status = {
      knownRepository: repositoryDigest(schedule({})),
      lastVerifiedTime: time('02T02:00'),
    };
    const now = ms('03T02:00');
    t.notOk(isTrialDue(schedule(status), now));
    t.ok(isTrialDue(schedule(status), ms('04T02:00')));
    t.ok(isTrialDue(schedule(status, { repository: { url: '/b' } }), now));
    const after = decideSchedule(schedule(status), [failed('03T01:00', { action: 'Verify' })], now);
    t.ok(isTrialDue(schedule(after.status), now));
  },
);

t.test('backups: a schedule that cannot work is refused, with its field', async (t) => {
  const site = await Site.start(t);
  const secretRef = { namespace: 'default', name: 'keys' };
  const cases: [object, RegExp][] = [
    [{ schedule: 'daily' }, /spec.schedule/],
    [{ schedule: '0 0 31 2 *' }, /never due/],
    [{ timeZone: 'Mars' }, /spec.timeZone/],
    [{ timeout: '1d' }, /spec.timeout/],
    [{ verifyEvery: 'weekly' }, /spec.verifyEvery/],
    [{ bytesPerSecond: 100 }, /spec.bytesPerSecond/],
    [{ retention: {} }, /spec.retention/],
    [{ retention: { last: 0 } }, /spec.retention.last/],
    [{ volumes: { selector: { matchLabels: { '?': '' } } } }, /spec.volumes.selector/],
    [{ repository: { url: site.url, secretRef } }, /spec.repository.node/],
    [{ repository: { url: 'relative/path', secretRef } }, /spec.repository.url/],
  ];
  for (const [spec, message] of cases)
    await t.rejects(site.schedule({ ...spec, suspend: true }), message);
});

t.test('backups: a stored schedule that would be refused now remains updatable', async (t) => {
  const site = await Site.start(t);
  await site.schedule({ suspend: true });
  const { client, store } = site.cluster;
  const key = objectKey({ group: 'skein.io', plural: 'backupschedules', name: 'nightly' });
  const text = JSON.stringify(store.get(key)?.object)
    .replace('0 23 * * *', 'daily')
    .replace(/"resourceVersion":"\d+"/, '"resourceVersion":""');
  const revisionOffset = text.indexOf('"resourceVersion":""') + '"resourceVersion":"'.length;
  const put = { op: 'put', key, value: Buffer.from(text), revisionOffset } as const;
  await store.transact({ checks: [], operations: [put] });
  const patch = (body: object) =>
    client.patch('backupschedules.skein.io', { name: 'nightly' }, { type: 'merge', body } as never);
  await t.resolves(patch({ metadata: { labels: { a: 'b' } } }));
  await t.rejects(patch({ spec: { timeout: '1d' } }), /spec.timeout/);
});

t.test('backups: a run fails without its Secret, its node or a replica', async (t) => {
  for (const [name, node, message] of [
    ['none', 'a', 'create the Secret default/none'],
    ['keys', 'b', 'b is unreachable'],
    ['keys', 'w', 'must be a replica: a, b'],
  ]) {
    const site = await Site.start(t);
    site.down.add('b');
    await site.schedule({
      repository: { url: site.url, node, secretRef: { namespace: 'default', name } },
    });
    await site.finished();
    t.match(site.status?.conditions, [{ status: 'False', reason: 'RunFailed', message }]);
  }
});

t.test(
  'backups: a schedule records as whole, verified and known only what a run has shown',
  async (t) => {
    const [before, now] = [time('02T02:00'), time('03T02:00')];
    const known = schedule({ ...RAN, lastVerifiedTime: before, knownRepository: 'old' });
    const done = (action: Step['action']): Step => ({ action, state: 'Succeeded' });
    const lost = (action: Step['action']): Step => ({ action, state: 'Failed', failures: 3 });
    for (const [phase, steps, ...expected] of [
      ['Completed', [done('Open'), done('Verify')], 'BackedUp', now, now, 'new'],
      ['Completed', [done('Open')], 'BackedUp', now, before, 'new'],
      ['Completed', [done('Open'), lost('Prune')], 'StepFailed', now, before, 'new'],
      [
        'PartiallyFailed',
        [done('Open'), lost('Volume')],
        'RunPartiallyFailed',
        before,
        before,
        'new',
      ],
      ['Failed', [done('Open'), lost('Verify')], 'RunFailed', before, undefined, 'new'],
      ['Failed', [lost('Open')], 'RunFailed', before, before, 'old'],
    ] as const) {
      const ended = { phase, steps, startTime: now, completionTime: now, repository: 'new' };
      const { status } = decideSchedule(
        known,
        [{ ...waiting('r'), status: ended }],
        Date.parse(now),
      );
      const { conditions = [], lastSuccessfulTime, lastVerifiedTime, knownRepository } = status;
      const name = `${phase} after ${steps.at(-1)?.action}`;
      t.strictSame(
        [conditions[0]?.reason, lastSuccessfulTime, lastVerifiedTime, knownRepository],
        expected,
        name,
      );
      t.equal(status.failingSince, expected[0] === 'BackedUp' ? undefined : now, name);
    }
  },
);

t.test('backups: the first run is overdue from the creation of its schedule', async (t) => {
  const { status } = decideSchedule(schedule({}), [waiting('r')], ms('02T00:01'));
  t.match(status.conditions?.[0], { reason: 'Overdue', message: /no whole backup yet; "skein/ });
});

t.test('backups: verifyEvery 0 turns the trial off, also for a new repository', async (t) => {
  t.notOk(isTrialDue(schedule({}, { verifyEvery: '0s' }), ms('02T02:00')));
});

t.test('backups: damage that a Restore has found counts until a later trial passes', async (t) => {
  const conditions = [
    { type: 'Healthy', reason: 'BackupDamaged', lastTransitionTime: time('02T05:00') },
  ];
  const decide = (status: ScheduleStatus, trialEnd: string, ...specs: object[]) => {
    const restores = specs.map((spec) => ({ spec, status: { conditions } }) as never);
    const tried = failed(trialEnd, { action: 'Verify', state: 'Succeeded' });
    return decideSchedule(withDamageFound(schedule(status), restores), [tried], ms('02T09:00'))
      .status;
  };
  const reasonOf = (status: ScheduleStatus) => status.conditions?.[0]?.reason;
  const sound = decide(RAN, '02T02:10');
  t.equal(
    reasonOf(decide(sound, '02T02:10', { schedule: 'x' }, { repository: { url: '/b' } })),
    'BackedUp',
  );
  const marked = decide(sound, '02T02:10', { schedule: 's' });
  t.equal(
    reasonOf(decide(marked, '02T02:10')),
    'BackupDamaged',
    'also once the Restore is deleted',
  );
  t.equal(reasonOf(decide(decide(marked, '02T06:00', {}), '02T06:00', {})), 'BackedUp');
});

t.test('backups: a schedule that misses all claims says so, unless it asks for none', async (t) => {
  const site = await Site.start(t);
  site.down.add('a');
  await site.schedule();
  const reasonWith = async (volumes: object) => {
    const body = { spec: { volumes: { namespaces: null, selector: null, ...volumes } } };
    await site.cluster.client.patch(
      'backupschedules.skein.io',
      { name: 'nightly' },
      { type: 'merge', body },
    );
    await site.cluster.pass(1_000);
    return site.status?.conditions?.[0]?.reason;
  };
  const selector = { matchLabels: { app: 'misspelt' } };
  t.equal(await reasonWith({ selector }), 'FirstRun', 'there is nothing to miss');
  await site.claim('db', 'a');
  t.equal(await reasonWith({ namespaces: ['misspelt'] }), 'NoClaimSelected');
  t.equal(await reasonWith({ namespaces: ['default'] }), 'FirstRun');
  t.equal(await reasonWith({ selector }), 'NoClaimSelected');
  t.equal(await reasonWith({ selector, namespaces: [] }), 'FirstRun');
  const namespaces = ['default', 'shpo'];
  t.equal(await reasonWith({ namespaces }), 'FirstRun', 'no claim is left out');
  const { client } = site.cluster;
  await client.create('Namespace', { metadata: { name: 'shop' } });
  const { spec } = await client.get('PersistentVolumeClaim', { namespace: 'default', name: 'db' });
  const till = await client.create('PersistentVolumeClaim', {
    metadata: { namespace: 'shop', name: 'till' },
    spec,
  });
  await client.updateStatus('PersistentVolumeClaim', { ...till, status: { phase: 'Bound' } });
  t.equal(await reasonWith({ namespaces: ['default'] }), 'FirstRun');
  t.equal(await reasonWith({ namespaces }), 'NamespaceNotFound');
});

t.test('backups: a schedule remembers each run in which a Restore has found damage', async (t) => {
  const restore = (index: string, reason = 'BackupDamaged') => {
    const conditions = [{ type: 'Healthy', reason, lastTransitionTime: time('02T03:00') }];
    return { spec: {}, status: { run: { index }, conditions } } as never;
  };
  const turns = [[restore('a')], [restore('a'), restore('b', 'Running')], [restore('c')], []];
  const marked = turns.reduce((one, restores) => withDamageFound(one, restores), schedule(RAN));
  t.strictSame(decideSchedule(marked, [], ms('02T04:00')).status.damagedRuns, ['a', 'c']);
});
