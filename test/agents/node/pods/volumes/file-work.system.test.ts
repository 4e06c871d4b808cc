/** A hung mount affects only the pods that use it. */

import { mkdir, readFile, stat, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import {
  type FileWork,
  perform,
  performInSubprocess,
  UserFiles,
} from '../../../../../agents/node/pods/volumes/file-work.ts';
import { systemMounter } from '../../../../../agents/node/pods/volumes/mounter.ts';
import { withDeadline } from '../../../../../src/lib/async.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { mountSilent } from '../support/silent-mount.ts';
import { directory, signal } from '../support/volumes.ts';

/** More than the size of libuv's thread pool. */
const PODS = 12;
const LIMIT = { deadlineMs: 10_000, clock: systemClock };

t.test('files: a hung mount blocks no thread, and all waiters time out', async (t) => {
  const point = await directory();
  await mountSilent(t, point, 'away:/files');
  const files = new UserFiles(systemMounter, await directory(), 3_000);
  const place = join(await directory(), 'place');
  const work = Array.from({ length: PODS }, (_, pod) =>
    pod % 2 === 0
      ? ({ kind: 'host-path', path: `${point}/${pod}`, type: '' } as const)
      : ({ kind: 'sub-path', path: point, below: `${pod}`, place } as const),
  );
  const outcomes = await withDeadline(
    (signal) => Promise.allSettled(work.map((one) => files.work(one, signal))),
    { ...LIMIT, what: 'the work' },
  );
  const told = outcomes.map((one) => one.status === 'rejected' && String(one.reason.message));
  t.strictSame([...new Set(told)], ['no answer within 3 s from away, which has the files']);
  t.ok(await withDeadline(() => stat('/'), { ...LIMIT, what: 'reading another file' }));
});

t.test('files: a wait for a hung mount can be aborted', async (t) => {
  const point = await directory();
  await mountSilent(t, point, 'away:/files');
  const files = new UserFiles(systemMounter, await directory());
  const work = { kind: 'host-path', path: point, type: 'Directory' } as const;
  const signal = AbortSignal.timeout(500);
  const both = await withDeadline(
    () => Promise.allSettled([files.work(work, signal), files.work(work, signal)]),
    { ...LIMIT, what: 'giving up' },
  );
  for (const one of both) t.match(one, { status: 'rejected', reason: { code: 'aborted' } });
});

t.test('files: the subprocess performs the same operations', async (t) => {
  const here = (work: FileWork) => perform(work, systemMounter, signal);
  const apart = (work: FileWork) =>
    performInSubprocess(work, { backend: 'somebody', deadlineMs: 30_000, signal });
  for (const run of [here, apart]) {
    const volume = await directory();
    const place = join(await directory(), 'place');
    await mkdir(join(volume, 'a'));
    await writeFile(join(volume, 'a/file'), 'text');
    t.equal(
      await run({ kind: 'host-path', path: volume, type: 'File' }),
      `hostPath type check failed: ${volume} is not a file`,
    );
    t.equal(await run({ kind: 'host-path', path: `${volume}/a/file`, type: 'File' }), undefined);
    const group = { gid: 1234, policy: 'Always' } as const;
    t.equal(await run({ kind: 'local-volume', path: volume, group }), undefined);
    t.equal((await stat(join(volume, 'a/file'))).gid, group.gid);
    t.match(await run({ kind: 'local-volume', path: `${volume}/b` }), 'does not exist');
    t.equal(await run({ kind: 'sub-path', path: volume, below: 'a/file', place }), undefined);
    t.teardown(() => runCommand('umount', [place]));
    t.equal(await readFile(place, 'utf8'), 'text');
    await symlink('/etc', join(volume, 'out'));
    const outside = { kind: 'sub-path', path: volume, below: 'out', place: `${place}-2` } as const;
    await t.rejects(run(outside), { message: /\/etc is not within/ });
  }
});

t.test('files: fsGroup skips entries that the file system refuses to change', async (t) => {
  const volume = await directory();
  const snapshots = join(volume, '.snapshot');
  await mkdir(snapshots);
  await runCommand('mount', ['-t', 'tmpfs', '-o', 'ro', 'tmpfs', snapshots]);
  t.teardown(() => runCommand('umount', [snapshots]));
  const group = { gid: 1234, policy: 'Always' } as const;
  for (const path of [volume, snapshots])
    await t.resolves(perform({ kind: 'local-volume', path, group }, systemMounter, signal));
  t.equal((await stat(volume)).gid, group.gid);
});
