/** Histories of problems, and what a receiver is told of them. */

import t from 'tap';
import type { Findings } from '../../../../src/diagnostics/types.ts';
import { alertOf } from '../../../../src/features/alerts/cluster/alert-of.ts';
import { ALERTS_MAX, Ledger } from '../../../../src/features/alerts/cluster/ledger.ts';
import { postableAlert } from '../../../../src/features/alerts/cluster/payloads.ts';
import { fromStored, toStored } from '../../../../src/features/alerts/cluster/stored-alerts.ts';
import type { AlertReceiverSpec } from '../../../../src/features/alerts/kinds/alert-receiver.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';

type Problem = Findings['problems'][number];

const SPEC: AlertReceiverSpec = {
  site: 'shop',
  type: 'Webhook',
  minSeverity: 'warning',
  holdSeconds: 2,
  heartbeatSeconds: 0,
};
const problem = (severity: Problem['severity'], name = 'a', kind = 'Node'): Problem => ({
  subject: { apiVersion: 'v1', kind, name },
  severity,
  part: 'disk',
  reason: 'Full',
  cause: 'full',
  remedies: [],
  affected: [],
  affectedCount: 0,
});
const at = (second: number) => ({ wallMs: second * 1000, monotonicMs: second * 1000 });

/** One letter a second: a warning, an error, `x` for another cause, `?` for a silent node. */
function play(history: string, { uplinkAt = 0, electionAt = -1, spec = SPEC } = {}): string {
  let ledger = new Ledger([], at(0));
  const told: string[] = [];
  for (const [second, letter] of [...history].entries()) {
    const now = at(second);
    if (second === electionAt) ledger = new Ledger(structuredClone(ledger.alerts), now);
    const other = { ...problem('error'), cause: `gone for ${second} s` };
    const problems = { w: [problem('warning')], e: [problem('error')], x: [other] }[letter] ?? [];
    atOnce(ledger.observe({ problems, silentNodes: letter === '?' ? ['a'] : [] }, spec, now));
    for (const alert of second < uplinkAt ? [] : ledger.unsent(now, 0)) {
      told.push(`${alert.endsAt ? '-' : '+'}${alert.labels['severity']}`);
      ledger.acknowledge(alert, now);
    }
  }
  return told.join(' ');
}

for (const [claim, history, told, options] of [
  ['a short problem is not sent', 'ee.....ee.....', ''],
  ['a lasting one is sent once', 'eeeeeeee', '+error'],
  ['an election does not restart the hold time', 'eee', '+error'],
  ['one that flaps is one alert', 'e.e..e.e..e.....', '+error -error'],
  ['one that returns later is sent again', 'eee.....eee', '+error -error +error'],
  ['one that gets worse is a new alert', 'wwweeeee', '+warning +error -warning'],
  ['one that eases keeps its alert', 'eeewwwww.....', '+error -error'],
  ['a new cause is sent, and a new number is not', 'eeexxxxxxxxxxxxxxx', '+error +error'],
  ['a cause that flaps is not sent', 'eeexexxexxe', '+error'],
  ['a silent node ends no alert of its checks', 'eee??????', '+error'],
  ['an outage hides nothing', 'eee.....eee.........', '+error -error', { uplinkAt: 17 }],
  ['lesser problems are left out', 'wwwww', '', { spec: { ...SPEC, minSeverity: 'error' } }],
] as const) {
  t.test(`alerts: ${claim}, with a new leader at any step`, async (t) => {
    const outcomes = [...history].map((_, electionAt) => play(history, { ...options, electionAt }));
    t.strictSame([...new Set(outcomes)], [told]);
  });
}

t.test('alerts: a flood is bounded, says so, and leaves room for worse', async (t) => {
  const ledger = new Ledger([], at(0));
  const flood = Array.from({ length: 100 }, (_, index) => problem('warning', `n${index}`, 'Pod'));
  const problems = [...flood, problem('critical')];
  for (const second of [0, 2])
    atOnce(ledger.observe({ problems, silentNodes: [] }, SPEC, at(second)));
  const news = ledger.unsent(at(2), 0).map(({ labels }) => labels);
  t.equal(news.length, ALERTS_MAX + 2);
  t.has([news[0], news.at(-1)], [{ severity: 'critical' }, { alertname: 'TooManyProblems' }]);
});

t.test('alerts: no command is cut, and no end precedes its start', async (t) => {
  const remedies = [{ text: 'Free space', command: `rm -r /srv/${'x'.repeat(2000)}` }];
  const alert = alertOf({ ...problem('error'), remedies }, SPEC);
  t.equal(alert.annotations['remedy'], 'Free space\nFor the commands, run: skein why');
  const [endsAt, startsAt] = ['2025-01-01T00:00:00Z', '2035-01-01T00:00:00Z'];
  t.has(
    postableAlert({ ...alert, startsAt, endsAt }, 0, { wallMs: Date.parse(startsAt), offsetMs: 0 }),
    { startsAt: endsAt, endsAt },
  );
});

t.test(
  'alerts: a firing alert is repeated with its latest text, which is not stored',
  async (t) => {
    const ledger = new Ledger([], at(0));
    for (const second of [0, 2, 9]) {
      const problems = [{ ...problem('error'), cause: `${second} restarts` }];
      atOnce(ledger.observe({ problems, silentNodes: [] }, SPEC, at(second)));
      for (const alert of ledger.unsent(at(second), 0)) ledger.acknowledge(alert, at(second));
    }
    t.strictSame(
      [...ledger.firing(), ...ledger.alerts].map(({ annotations }) => annotations['summary']),
      ['9 restarts', '2 restarts'],
    );
  },
);

t.test(
  'alerts: each of 3,000 sites starts and ends once, with a new leader at every step',
  async (t) => {
    const all = Array.from({ length: 3000 }, (_, index) =>
      problem('error', `shop-${index}`, 'Site'),
    );
    let stored = {};
    const counts = [all, all, [], []].map((problems, second) => {
      const ledger = new Ledger(fromStored(stored), at(second));
      atOnce(
        ledger.observe({ problems, silentNodes: [] }, { ...SPEC, holdSeconds: 0 }, at(second)),
      );
      const news = ledger.unsent(at(second), 0);
      for (const alert of news) ledger.acknowledge(alert, at(second));
      stored = atOnce(toStored(ledger.alerts));
      t.ok(JSON.stringify(stored).length < 128 * 1024);
      return news.length;
    });
    t.strictSame(counts, [3000, 0, 3000, 0]);
  },
);
