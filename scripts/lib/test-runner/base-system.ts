/**
 * Restricts unit tests to the programs and rights that an ordinary user has on a minimal system. A
 * test that needs more then fails for its author and in CI, before it can fail for a new user.
 */

import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { join, resolve } from 'node:path';

/** Add only programs of Debian's essential packages, such as coreutils and util-linux. */
const BASE_PROGRAMS = `
  awk basename bash cat chmod chown cp cut date dd df diff dirname du echo env false find flock
  getconf getent grep gzip head id ionice ldd ln ls mkdir mkfifo mktemp mv nice printf prlimit
  readlink realpath rm sed seq setpriv setsid sh sleep sort stat sync tail tar timeout touch tr
  true uname wc xargs yes
`;

/**
 * Root keeps CAP_DAC_OVERRIDE, because under sudo the checkout belongs to another user, and
 * CAP_SETUID, so that a test of a denied access can become an ordinary user.
 */
const DROP_CAPABILITIES = ['--bounding-set=-all,+dac_override,+setuid', '--inh-caps=-all'];

/** Creates `folder` with links to Node.js and to the base programs, for use as the whole PATH. */
export function linkBasePrograms(folder: string): void {
  mkdirSync(folder);
  symlinkSync(process.execPath, join(folder, 'node'));
  const searched = (process.env['PATH'] ?? '').split(':');
  for (const name of BASE_PROGRAMS.trim().split(/\s+/)) {
    const program = searched.map((directory) => resolve(directory, name)).find(existsSync);
    if (program !== undefined) symlinkSync(program, join(folder, name));
  }
}

/**
 * The words to put before a command so that it runs without root's capabilities. There are none for
 * an ordinary user, or in a container that does not let root change its capabilities.
 */
export function withoutCapabilities(): string[] {
  if (process.getuid?.() !== 0) return [];
  const mayDrop = spawnSync('setpriv', [...DROP_CAPABILITIES, 'true']).status === 0;
  return mayDrop ? ['setpriv', ...DROP_CAPABILITIES] : [];
}
