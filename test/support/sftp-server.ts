/** OpenSSH's server as the place of a restic repository. Needs root. */

import { mkdir, readFile } from 'node:fs/promises';
import { runCommand } from '../../src/lib/linux/command.ts';
import { findProgram } from '../../src/lib/linux/find-program.ts';
import { exists } from '../../src/lib/missing-files.ts';

export type SftpServer = {
  /** Runs the server in the foreground. */
  readonly command: readonly string[];
  readonly url: string;
  /** The keys of a repository's Secret, without its password. */
  readonly credentials: Readonly<Record<string, string>>;
};

/** Makes the keys that `root` lacks. The repository is below `root` too. */
export async function prepareSftp(
  root: string,
  address: string,
  port: number,
): Promise<SftpServer> {
  for (const key of [`${root}/host`, `${root}/user`]) {
    if (await exists(key)) continue;
    await runCommand('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
  }
  await mkdir('/run/sshd', { recursive: true });
  const settings = [
    `ListenAddress=${address}:${port}`,
    `HostKey=${root}/host`,
    `AuthorizedKeysFile=${root}/user.pub`,
    'AuthenticationMethods=publickey',
    'StrictModes=no',
    'DisableForwarding=yes',
    'PidFile=none',
    'Subsystem=sftp internal-sftp',
    'ForceCommand=internal-sftp',
  ].map((setting) => `-o${setting}`);
  const sshd = findProgram({ program: 'sshd', package: 'openssh-server' });
  // The session of a client that has lost power would outlive the server.
  const confined = ['unshare', '--pid', '--kill-child', sshd];
  return {
    command: [...confined, '-D', '-e', '-f', '/dev/null', ...settings],
    url: `sftp://root@${address}:${port}/${root}/site`,
    credentials: {
      'ssh-privatekey': await readFile(`${root}/user`, 'utf8'),
      known_hosts: `[${address}]:${port} ${await readFile(`${root}/host.pub`, 'utf8')}`,
    },
  };
}
