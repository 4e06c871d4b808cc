/** Real servers for restic's repositories. Each ends with its test. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import type { Test } from 'tap';
import { createAuthority, issueServing } from '../../src/api/auth/pki.ts';
import { type Credentials, parseAccess } from '../../src/features/backups/restic/access.ts';
import { Restic } from '../../src/features/backups/restic/restic.ts';
import { scratch } from './data-dir.ts';
import { freePort } from './free-port.ts';
import { prepareSftp } from './sftp-server.ts';
import { stockProgram } from './stock-program.ts';
import { until } from './until.ts';

export type TestRepository = { readonly url: string; readonly credentials: Credentials };

const PASSWORD = { RESTIC_PASSWORD: 'correct horse battery' };

export async function directoryRepository(t: Test): Promise<TestRepository> {
  return { url: await scratch(t), credentials: PASSWORD };
}

/** rclone's server, which checks signatures. Only for files named `*.stock.*`. */
export async function s3Repository(
  t: Test,
  address = '127.0.0.1',
  more: readonly string[] = [],
): Promise<TestRepository> {
  const root = await scratch(t);
  const flags = [`--addr=${address}:0`, '--auth-key=tester,not-a-secret', '--config=/dev/null'];
  const command = [stockProgram('rclone'), 'serve', 's3', ...flags, ...more, root];
  const origin = await serve(t, command, /https?:\/\/[\d.]+:\d+\//);
  const keys = { AWS_ACCESS_KEY_ID: 'tester', AWS_SECRET_ACCESS_KEY: 'not-a-secret' };
  return { url: `s3:${origin}backups/site`, credentials: { ...PASSWORD, ...keys } };
}

/** As `s3Repository`, with a certificate of a private authority. */
export async function s3OverTls(t: Test): Promise<TestRepository> {
  const [authority, pem] = [await createAuthority(), `${await scratch(t)}/server.pem`];
  const { certificatePem, keyPem } = await issueServing(authority, {
    nodeName: 's3',
    addresses: [],
  });
  await writeFile(pem, `${certificatePem}\n${keyPem}`);
  const { url, credentials } = await s3Repository(t, '127.0.0.1', [
    `--cert=${pem}`,
    `--key=${pem}`,
  ]);
  return { url, credentials: { ...credentials, 'ca.crt': authority.certificatePem } };
}

/** OpenSSH's server, with keys of its own. Needs root. */
export async function sftpRepository(t: Test, address = '127.0.0.1'): Promise<TestRepository> {
  const { command, url, credentials } = await prepareSftp(
    await scratch(t),
    address,
    await freePort(),
  );
  await serve(t, command, /Server listening/);
  return { url, credentials: { ...PASSWORD, ...credentials } };
}

/** With `changed` in the place of some credentials. */
export async function resticOf(
  t: Test,
  repository: TestRepository,
  changed: Credentials = {},
): Promise<Restic> {
  const access = parseAccess(repository.url, { ...repository.credentials, ...changed });
  return new Restic(access, { scratchDir: await scratch(t) });
}

/** Resolves with what `listening` matches in the server's log. */
async function serve(t: Test, command: readonly string[], listening: RegExp): Promise<string> {
  const server = spawn('setpriv', ['--pdeathsig', 'KILL', ...command]);
  const ended = once(server, 'exit');
  let log = '';
  server.stderr.on('data', (chunk) => {
    log += chunk;
  });
  t.teardown(async () => {
    server.kill('SIGKILL');
    await ended;
  });
  await until(() => listening.test(log) || server.exitCode !== null, `${command[0]} listens`);
  const [found] = listening.exec(log) ?? [];
  if (found === undefined) throw new Error(`${command[0]} has ended: ${log}`);
  return found;
}
