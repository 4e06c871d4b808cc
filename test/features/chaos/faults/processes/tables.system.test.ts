import { readFileSync } from 'node:fs';
import t from 'tap';
import { scanProcesses } from '../../../../../src/features/chaos/faults/processes/containers.ts';
import {
  mistakesIn,
  pathMatcher,
} from '../../../../../src/features/chaos/faults/processes/io/fault.ts';
import { callNumbers } from '../../../../../src/features/chaos/faults/processes/io/system-calls.ts';
import {
  CODE,
  ENTRIES,
  PARAMETERS_BYTES,
} from '../../../../../src/features/chaos/faults/processes/time/patch.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { readProcessStat } from '../../../../../src/lib/linux/process-stat.ts';
import { scratch } from '../../../../support/data-dir.ts';

t.test('the bytes of the shift are those that shift.s assembles to', async (t) => {
  const directory = await scratch(t);
  const source = new URL(
    '../../../../../src/features/chaos/faults/processes/time/shift.s',
    import.meta.url,
  ).pathname;
  await runCommand('as', [source, '-o', `${directory}/shift.o`]);
  await runCommand('objcopy', ['-Obinary', '-j.text', `${directory}/shift.o`, `${directory}/text`]);
  t.equal(
    readFileSync(`${directory}/text`).toString('hex', PARAMETERS_BYTES),
    CODE.toString('hex'),
  );
  const symbols = await runCommand('nm', [`${directory}/shift.o`]);
  for (const [name, offset] of Object.entries(ENTRIES))
    t.match(symbols, `${offset.toString(16).padStart(16, '0')} t ${name}\n`);
});

t.test("the numbers of system calls are those of the kernel's headers", async (t) => {
  const header = readFileSync('/usr/include/x86_64-linux-gnu/asm/unistd_64.h', 'utf8');
  const defined = [...header.matchAll(/__NR_(\w+) (\d+)/g)].map(
    ([, name, number]) => [name, Number(number)] as const,
  );
  // Debian 12's headers are older than fchmodat2.
  const known = new Map([['fchmodat2', 452], ...defined]);
  t.same(
    [...callNumbers()].filter(([name, number]) => known.get(name) !== number),
    [],
  );
});

t.test('patterns of paths', async (t) => {
  const paths = ['/v', '/v/a.db', '/v/.lock', '/v/wal/1.db', '/v/aXdb', '/vv/a.db', '/v/b+'];
  const hit = (pattern: string) =>
    paths.filter(pathMatcher({ directory: '/v', pattern })).join(' ');
  t.equal(hit(''), '/v /v/a.db /v/.lock /v/wal/1.db /v/aXdb /v/b+');
  t.equal(hit('/v/**/*'), '/v/a.db /v/.lock /v/wal/1.db /v/aXdb /v/b+');
  t.equal(hit('/v/*.db'), '/v/a.db');
  t.equal(hit('**/?.db'), '/v/a.db /v/wal/1.db');
  t.equal(hit('/v/[!.a]*'), '/v/b+');
  t.equal(hit('/v/[a-c]+'), '/v/b+');
  t.equal(hit('/v/[\\]('), '');
});

t.test('mistakes stay within the data, whatever their limits', async (t) => {
  const mistake = { filling: 'random', maxOccurrences: 1e12, maxLength: 1e12 } as const;
  for (const length of [1, 2, 1000]) {
    const parts = mistakesIn(length, mistake, Math.random);
    t.ok(parts.length > 0 && parts.every(({ offset, bytes }) => offset + bytes.length <= length));
  }
});

t.test('one call has at most a thousand mistakes', async (t) => {
  const mistake = { filling: 'zero', maxOccurrences: 1e12, maxLength: 1 } as const;
  t.equal(mistakesIn(100_000, mistake, () => 0.9999).length, 1000);
});

t.test("neither the node's own processes nor a reused pid count as a container", async (t) => {
  const { pid = 0, startTime = '' } = (await readProcessStat(process.pid)) ?? {};
  t.throws(() => scanProcesses()({ id: 'a', pid, startTime }), /the node's mount namespace/);
  t.same(scanProcesses()({ id: 'a', pid, startTime: '1' }), []);
});
