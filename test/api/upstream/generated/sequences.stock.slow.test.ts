/**
 * Sends generated sequences of writes to Skein and to a real kube-apiserver, and compares the
 * answers. For other sequences: SEED=1000 COUNT=500 node
 * test/api/upstream/generated/sequences.stock.slow.test.ts
 */

import { Agent } from 'node:https';
import t from 'tap';
import { startServer } from '../../http/harness.ts';
import type { Definitions } from '../changes.ts';
import { reportOf } from '../differences.ts';
import { askOver, sendOver, sendTo } from '../https.ts';
import { startKubeApiserver } from '../kube-apiserver.ts';
import { play, type Send } from '../play.ts';
import { samples } from '../tables.ts';
import { findingsOf } from './compare.ts';
import { KNOWN_GAP, reasonFor } from './known.ts';
import { missingFields } from './required-fields.ts';
import { sequenceOf } from './sequence.ts';
import { CUSTOM_SAMPLE, prepare, subjectsOf } from './subjects.ts';

const FIRST_SEED = wholeNumber('SEED', 0);
/** By default two sequences for each sample. */
const COUNT = wholeNumber('COUNT', 130);

// The runner's deadline is the only one.
t.setTimeout(0);

t.test('upstream: generated sequences', { timeout: 0 }, async (t) => {
  const upstream = await startKubeApiserver();
  const agent = new Agent({ keepAlive: true, rejectUnauthorized: false });
  t.teardown(async () => {
    agent.destroy();
    await upstream.stop();
  });
  const always = { authorization: `Bearer ${upstream.token}` };
  const ask = askOver(upstream.server, agent, always);
  const server = await startServer(t);
  const theirSchemas = await prepare(ask);
  const ourSchemas = await prepare((method, path, body) => server.ask(path, { method, body }));
  const all = [...samples(), CUSTOM_SAMPLE];
  const subjects = await subjectsOf(ask, theirSchemas, all);
  t.equal(subjects.length, all.length, 'kube-apiserver serves every sample');

  for (let seed = FIRST_SEED; seed < FIRST_SEED + COUNT; seed++) {
    const sequence = sequenceOf(seed, subjects, theirSchemas);
    const gaps = new Set<string>();
    const [theirs, ours] = await Promise.all([
      play(notingPanics(sendOver(upstream.server, agent, always)), sequence),
      play(notingGaps(sendTo(server), [theirSchemas, ourSchemas], gaps), sequence),
    ]);

    const problems = [
      ...findingsOf(sequence.steps, theirs, ours)
        .filter((finding) => reasonFor(finding, sequence.steps) === undefined)
        .map((finding) => reportOf(finding.index, finding.step, [finding])),
      ...gaps,
    ];
    for (const problem of problems) t.comment(problem);
    t.equal(problems.length, 0, sequence.name, { diagnostic: false });
  }
});

/** kube-apiserver closes the connection when a handler panics. That becomes an answer to compare. */
function notingPanics(send: Send): Send {
  return (request) =>
    send(request).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ECONNRESET') throw error;
      const status = { kind: 'Status', message: 'kube-apiserver has closed the connection' };
      return { code: 502, headers: {}, text: JSON.stringify(status) };
    });
}

/** Sends as `send` does, and adds to `gaps` each required field that an answer lacks. */
function notingGaps(send: Send, schemas: readonly Definitions[], gaps: Set<string>): Send {
  return async (request) => {
    const received = await send(request);
    const object: unknown = received.code < 300 ? JSON.parse(received.text) : undefined;
    for (const pointer of schemas.flatMap((definitions) => missingFields(definitions, object))) {
      if (KNOWN_GAP.test(pointer)) continue;
      gaps.add(`${request.method} ${request.path}: the answer lacks the required ${pointer}`);
    }
    return received;
  };
}

function wholeNumber(name: string, usual: number): number {
  const text = process.env[name] ?? String(usual);
  if (!/^\d+$/.test(text)) throw new Error(`${name} must be a whole number, not "${text}"`);
  return Number(text);
}
