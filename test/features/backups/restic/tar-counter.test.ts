import { execFileSync } from 'node:child_process';
import { buffer } from 'node:stream/consumers';
import t from 'tap';
import { TarCounter, wholeArchive } from '../../../../src/features/backups/restic/tar-counter.ts';
import { testdir } from '../../../support/testdir.ts';

const cwd = testdir(t, {
  ['long'.repeat(40)]: { 'a\n11 size=99\n': 'x'.repeat(513) },
  zeros: Buffer.alloc(2048),
  link: t.fixture('symlink', 'zeros'),
});
const tar = (...args: string[]): Buffer => execFileSync('tar', ['-c', ...args], { cwd });

t.test('tar counter: it counts entries and bytes, in pieces of any size', async (t) => {
  for (const archive of [tar('--format=posix', '.'), tar('--format=gnu', '.')]) {
    for (const size of [7, 512, 100_000]) {
      const counter = new TarCounter();
      for (let at = 0; at < archive.length; at += size)
        counter.add(archive.subarray(at, at + size));
      t.has(counter, { entries: 4, bytes: 2561, hasEnded: true });
    }
  }
});

t.test('tar counter: a pax record has the size of a very large file', async (t) => {
  const counter = new TarCounter();
  counter.add(tar('--format=posix', `--pax-option=size:=${2 ** 34}`, 'zeros'));
  t.has(counter, { entries: 1, bytes: 2 ** 34, hasEnded: false });
});

t.test('tar counter: an archive without its end is refused', async (t) => {
  const pass = (bytes: Buffer) => buffer(wholeArchive(ReadableStream.from([bytes])));
  const archive = tar('--format=gnu', 'zeros');
  for (const end of [0, 100, 2048, 2560])
    await t.rejects(pass(archive.subarray(0, end)), /cut short/);
  await t.rejects(pass(Buffer.alloc(512, 'x')), /malformed/);
});
