import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import t from 'tap';
import { listRuns } from '../../../../src/features/backups/restic/layout.ts';
import { scratch } from '../../../support/data-dir.ts';
import { resticOf, sftpRepository } from '../../../support/repositories.ts';
import { reasonOf, roundTrip } from './round-trip.ts';

t.setTimeout(0);

t.test('restic: a run goes to an SFTP server and back', { timeout: 0 }, async (t) => {
  await roundTrip(t, await sftpRepository(t));
});

t.test('restic: an unknown server and a wrong key are named', async (t) => {
  const [one, other] = [await sftpRepository(t), await sftpRepository(t)];
  const reasons = { known_hosts: 'UnknownHostKey', 'ssh-privatekey': 'AccessDenied' };
  for (const [key, reason] of Object.entries(reasons)) {
    const restic = await resticOf(t, one, { [key]: other.credentials[key] ?? '' });
    t.equal(await reasonOf(listRuns(restic)), reason);
  }
});

t.test("restic: it ignores its parent's credentials, and dies with it", async (t) => {
  const silent = createServer().listen(0, '127.0.0.1');
  await once(silent, 'listening');
  t.teardown(() => silent.close());
  const url = `s3:http://127.0.0.1:${(silent.address() as AddressInfo).port}/bucket`;
  const script = `
    import { parseAccess } from './access.ts';
    import { Restic } from './restic.ts';
    const keys = { RESTIC_PASSWORD: 'x'.repeat(12), AWS_ACCESS_KEY_ID: 'given', AWS_SECRET_ACCESS_KEY: 'b' };
    await new Restic(parseAccess('${url}', keys), { scratchDir: '${await scratch(t)}' }).prune();`;
  const parent = spawn(process.execPath, ['--input-type=module', '--eval', script], {
    cwd: `${import.meta.dirname}/../../../../src/features/backups/restic`,
    env: { ...process.env, AWS_SESSION_TOKEN: 'inherited' },
  });
  t.teardown(() => parent.kill('SIGKILL'));
  const [socket] = (await once(silent, 'connection')) as [Socket];
  const request = String(await once(socket, 'data'));
  t.match(request, /Credential=given/);
  t.notMatch(request, /inherited/);
  parent.kill('SIGKILL');
  await t.resolves(once(socket, 'close'));
});
