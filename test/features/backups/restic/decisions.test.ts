import t from 'tap';
import { parseAccess } from '../../../../src/features/backups/restic/access.ts';
import { chooseRun } from '../../../../src/features/backups/restic/choose-run.ts';
import { failureOf, withoutVanished } from '../../../../src/features/backups/restic/failure.ts';
import { runsIn, tagsOf } from '../../../../src/features/backups/restic/layout.ts';

const PASSWORD = { RESTIC_PASSWORD: 'correct horse battery\n' };
const SSH = { ...PASSWORD, 'ssh-privatekey': 'key', known_hosts: 'hosts' };

t.test(
  'restic: only three kinds of address, and only their credentials, are accepted',
  async (t) => {
    t.match(parseAccess('sftp:me@vault:site', SSH).backend, {
      user: 'me',
      host: 'vault',
      port: '22',
    });
    t.match(parseAccess('sftp://me@[::1]:23//site', SSH).backend, { host: /^::1$/, port: '23' });
    t.equal(parseAccess('/mnt/disk', PASSWORD).password, 'correct horse battery');
    const urls = [
      'disk',
      'rclone:x:',
      's3:https://me:pw@vault/b',
      'sftp:me@-v:x',
      'sftp:a b@vault:x',
    ];
    for (const url of urls) t.throws(() => parseAccess(url, SSH), /a repository is/, url);
    const blank = { ...PASSWORD, AWS_ACCESS_KEY_ID: '\n' };
    t.throws(() => parseAccess('s3:vault/b', blank), /lack AWS_ACCESS_KEY_ID and AWS_SECRET/);
    t.throws(
      () => parseAccess('/a', { ...PASSWORD, RESTIC_PASSWORD_COMMAND: 'x' }),
      /remove RESTIC/,
    );
    t.throws(() => parseAccess('/a', { RESTIC_PASSWORD: 'short' }), /at least 12/);
  },
);

t.test('restic: a backup may lack only files that were deleted', async (t) => {
  const reasonOf = (...errors: object[]) => {
    const lines = errors.map(
      (error) => `${JSON.stringify({ error, during: 'archival', item: 'a' })}\n`,
    );
    return failureOf('/a', { code: 3 }, withoutVanished(lines.join(''))).reason;
  };
  t.equal(reasonOf({ Err: 2 }, { message: 'lstat a: no such file or directory' }), 'FilesVanished');
  for (const error of [{}, { Err: 22 }, { message: 'read a: input/output error' }]) {
    t.equal(reasonOf(error, { Err: 2 }), 'FilesUnreadable');
  }
});

t.test('restic: the newest complete run is chosen, but no site is guessed', async (t) => {
  const index = (site: string, day: number, parts: string) => ({
    id: `${site}${day}`.repeat(32),
    time: `2026-01-0${day}T00:00:00Z`,
    tags: [...tagsOf({ site, schedule: 'nightly', run: `run-${day}` }, 'index'), parts],
  });
  const own = [index('a', 1, 'complete'), index('a', 2, 'complete'), index('a', 3, 'partial')];
  t.equal(chooseRun(runsIn(own), {}).run, 'run-2');
  t.equal(chooseRun(runsIn(own), { run: 'run-3', site: 'new' }).run, 'run-3');
  t.throws(() => chooseRun(runsIn(own), { schedule: 'hourly' }), /no complete run of schedule/);
  const shared = runsIn([...own, index('b', 3, 'complete')]);
  t.throws(() => chooseRun(shared, {}), /several sites/);
  t.equal(chooseRun(shared, { site: 'a' }).run, 'run-2');
  t.equal(chooseRun(shared, { run: 'b3b3b3b3', site: 'a' }).site, 'b');
});
