/** Log files in CRI's format. `log-reader.test.ts` has what the formats share. */

import { appendFileSync } from 'node:fs';
import { appendFile, open, rename, rm, utimes, writeFile } from 'node:fs/promises';
import fc from 'fast-check';
import t, { type Test } from 'tap';
import {
  type ReadLogOptions,
  readLog,
} from '../../../../../agents/node/pods/runtime/logs/log-reader.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { scratch } from '../../../../support/data-dir.ts';

const never = new AbortController().signal;
const AT = '2027-01-31T03:00:00Z';
const entries = (...rests: string[]) => rests.map((rest) => `${AT} ${rest}\n`).join('');

async function logOf(t: Test, content: string) {
  const path = `${await scratch(t)}/0.log`;
  await writeFile(path, content, 'latin1');
  const read = async (options: ReadLogOptions = {}) =>
    Buffer.concat(await Array.fromAsync(await readLog(path, options, never))).toString('latin1');
  return { path, read };
}

t.test('CRI logs: times are compared and shown in UTC, whatever their zone', async (t) => {
  const { read } = await logOf(
    t,
    [
      '2027-02-01T05:44:59.5+05:45 stdout F one\n',
      '2027-01-31T19:00:00.000000001-05:00 stderr F two\n',
      '2027-02-01T00:00:01Z stdout F \n',
    ].join(''),
  );
  t.same((await read({ timestamps: true })).split('\n'), [
    '2027-01-31T23:59:59.500000000Z one',
    '2027-02-01T00:00:00.000000001Z two',
    '2027-02-01T00:00:01.000000000Z ',
    '',
  ]);
  t.equal(await read({ sinceMs: Date.parse('2027-02-01T00:00:00Z') }), 'two\n\n');
  t.equal(await read({ limitBytes: 5 }), 'one\nt');
});

t.test('CRI logs: every byte is kept, also of a character that is cut in two', async (t) => {
  const { read } = await logOf(
    t,
    entries('stdout P \xff\0\r \xc3', `stdout F \xa9 ${AT} stderr F x`),
  );
  t.equal(await read(), `\xff\0\r \xc3\xa9 ${AT} stderr F x\n`);
});

t.test('CRI logs: what a power cut leaves costs no other line, and is no line', async (t) => {
  const torn = `\0\0\0\n2027-01-31T0${entries('stdout F two')}${AT} stdout F thr\0\0`;
  const { read } = await logOf(t, entries('stdout F one') + torn);
  t.equal(await read(), 'one\ntwo\n');
  t.equal(await read({ tailLines: 1 }), 'two\n');
  t.equal(await read({ tailLines: 2 }), 'one\ntwo\n');
});

t.test('CRI logs: lines and tails are whole, however streams and files alternate', async (t) => {
  const { path, read } = await logOf(t, '');
  const steps = fc.array(fc.tuple(fc.constantFrom('stdout', 'stderr'), fc.constantFrom('P', 'F')));
  const holds = fc.asyncProperty(steps, fc.nat(12), fc.nat(8), async (some, cut, tailLines) => {
    const all = [...some, ['stdout', 'F'] as const, ['stderr', 'F'] as const];
    const begun = { stdout: '', stderr: '' };
    const lines: string[] = [];
    for (const [index, [stream, tag]] of all.entries()) {
      begun[stream] += `<${index}>`;
      if (tag === 'P') continue;
      lines.push(`${begun[stream]}\n`);
      begun[stream] = '';
    }
    const rests = all.map(([stream, tag], index) => `${stream} ${tag} <${index}>`);
    await writeFile(`${path}.1`, entries(...rests.slice(0, cut)));
    await writeFile(path, entries(...rests.slice(cut)));
    const tail = lines.slice(Math.max(0, lines.length - tailLines)).join('');
    return (await read()) === lines.join('') && (await read({ tailLines })) === tail;
  });
  await t.resolves(fc.assert(holds, { numRuns: 300 }));
});

t.test('CRI logs: a follower gets what reaches a file after its rotation', async (t) => {
  const { path } = await logOf(t, entries('stdout F one', 'stdout P tw'));
  const old = await open(path, 'a');
  t.teardown(() => old.close());
  const end = Promise.withResolvers<void>();
  const chunks = (await readLog(path, { ended: end.promise }, never))[Symbol.asyncIterator]();
  const next = async () => `${(await chunks.next()).value}`;
  t.equal((await next()) + (await next()), 'one\ntw', 'an unfinished line is not held back');
  await rename(path, `${path}.1`);
  await old.write(entries('stdout F o'));
  await appendFile(path, entries('stdout F three'));
  t.equal((await next()) + (await next()), 'o\nthree\n');
  await old.write(entries('stderr F late'));
  end.resolve();
  t.equal(await next(), 'late\n');
  t.equal((await chunks.next()).done, true);
});

t.test('CRI logs: a follower keeps a long line whole while it is being written', async (t) => {
  const { path } = await logOf(t, entries('stdout F one', 'stdout P tw'));
  const end = Promise.withResolvers<void>();
  const chunks = (await readLog(path, { ended: end.promise }, never))[Symbol.asyncIterator]();
  t.equal(`${(await chunks.next()).value}`, 'one\n');
  // The follower waits on the system's clock. The rest of the line comes once it has begun to wait.
  const { after } = systemClock;
  t.capture(systemClock, 'after', (ms, callback) => {
    appendFileSync(path, entries('stderr F other', 'stdout F o'));
    return after.call(systemClock, 60_000 + ms, callback);
  });
  t.equal(`${(await chunks.next()).value}`, 'other\ntwo\n');
  await chunks.return?.();
});

t.test('CRI logs: a follower gets the last file of a log that has no current one', async (t) => {
  const { path } = await logOf(t, entries('stdout F one'));
  const end = Promise.withResolvers<void>();
  const log = await readLog(path, { ended: end.promise }, never);
  await rename(path, `${path}.2`);
  await writeFile(`${path}.1`, entries('stdout F two'));
  end.resolve();
  t.equal(`${Buffer.concat(await Array.fromAsync(log))}`, 'one\ntwo\n');
});

t.test('CRI logs: a follower repeats no file of a log that is being deleted', async (t) => {
  const { path } = await logOf(t, entries('stdout F two'));
  await writeFile(`${path}.1`, entries('stdout F one'));
  await utimes(`${path}.1`, 1, 1);
  const end = Promise.withResolvers<void>();
  const log = await readLog(path, { ended: end.promise }, never);
  await rm(path);
  end.resolve();
  t.equal(`${Buffer.concat(await Array.fromAsync(log))}`, 'one\ntwo\n');
});
