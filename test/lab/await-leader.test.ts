import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { awaitLeader, type LeaderClaim, type LeaderSources } from '../../src/lab/await-leader.ts';
import { termsIn } from '../../src/lab/terms.ts';

const record = (kind: string, term: number, time: string) =>
  JSON.stringify({ level: 'info', time, kind, term, msg: `leadership ${kind}` });
const leads = (node: string): LeaderClaim => ({ node, role: 'leader', quorum: true, term: 5 });
const never = (signal: AbortSignal) => once(signal, 'abort').then(() => undefined);

/** Hosts `a` and `b`, of which `b` has this log. */
const sourcesOf = (ask: LeaderSources['ask'], ...log: string[]): LeaderSources => ({
  hosts: ['a', 'b'],
  ask,
  terms: async () => termsIn('b', log.join('\n')),
});

t.test('lab: a log tells the terms of its host, also after a kill within a line', async (t) => {
  const log = [record('gained', 2, 'T1'), record('lost', 2, 'T2'), record('gained', 4, 'T3')];
  t.strictSame(termsIn('b', [...log, record('lost', 4, 'T4').slice(0, -1)].join('\n')), [
    { term: 2, host: 'b', gainedAt: 'T1', lostAt: 'T2' },
    { term: 4, host: 'b', gainedAt: 'T3' },
  ]);
});

t.test('lab: a leader whose every answer takes longer than a round is found', async (t) => {
  const ask = async (host: string) => (host === 'b' ? delay(1200, leads('b')) : undefined);
  t.equal(await awaitLeader(sourcesOf(ask), 20_000), 'b');
});

t.test('lab: a frozen host does not hide the leader, and its request is ended', async (t) => {
  let request: Promise<undefined> | undefined;
  const ask: LeaderSources['ask'] = async (host, signal) => {
    if (host === 'b') return leads('b');
    request = never(signal);
    return request;
  };
  t.equal(await awaitLeader(sourcesOf(ask), 20_000), 'b');
  await t.resolves(request as Promise<undefined>);
});

t.test('lab: without an answer, the logs tell a silent leader from a missing one', async (t) => {
  const gained = record('gained', 5, 'T1');
  const verdict = (ask: LeaderSources['ask'], ...log: string[]) =>
    awaitLeader(sourcesOf(ask, ...log), 0).catch(String);
  const silent: LeaderSources['ask'] = (_, signal) => never(signal);
  t.match(
    await Promise.all([
      verdict(silent, gained),
      verdict(silent, gained, record('lost', 5, 'T2')),
      verdict(async () => undefined, gained),
      verdict(async () => undefined),
    ]),
    [
      /the leader is slow or frozen; b gained term 5 at T1/,
      /there is no leader; b gained term 5 at T1 and lost it at T2/,
      /there is no leader; b gained term 5 at T1 but has ended/,
      /no log names a leader/,
    ],
  );
});
