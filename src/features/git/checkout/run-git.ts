/** Runs a shell script of git commands in the sandbox, on a new bare repository. */

import { runInSandbox, SandboxError, type SandboxRun } from '../../../extension/sandbox.ts';
import { maybeFindProgram } from '../../../lib/linux/find-program.ts';
import { installCommand } from '../../../lib/linux/packages.ts';
import { unproxiedRemedy } from '../../../lib/outbound/programs.ts';
import { CheckoutError } from './checkout-error.ts';
import { failureOf } from './git-failure.ts';
import type { Bounds } from './limits.ts';

export type GitRun = Omit<SandboxRun, 'command' | 'programs' | 'files'> & {
  /** A shell script. It stops at the first command that fails. */
  readonly script: string;
  /** Users' text reaches the script only as `$1` and so on. */
  readonly args: readonly string[];
  /** The server's host, if the run reaches it by SSH. */
  readonly sshHost?: string;
  readonly files: Readonly<Record<string, string | Buffer>>;
};

const PACKAGES = { git: 'git', ssh: 'openssh-client', 'ssh-keygen': 'openssh-client', gpg: 'gpg' };
const BLOCK_BYTES = 512;

/** No command checks files out, so hooks, filters, attributes and submodules have no effect. */
const CONFIG = `[protocol]
version = 2
[fetch]
unpackLimit = 1
recurseSubmodules = no
[maintenance]
auto = false
[pack]
threads = 1
[core]
deltaBaseCacheLimit = 16m
[gpg "ssh"]
allowedSignersFile = /work/allowed_signers
[gpg "x509"]
program = false
`;

/** Resolves with standard output. Rejects with a CheckoutError, or with aborted. */
export async function runGit(run: GitRun, { limits, signal }: Bounds): Promise<Buffer> {
  requireProgram('git');
  // A download is stored as one pack file, so `ulimit -f` stops one that is too large.
  const script = `set -e
ulimit -f ${Math.ceil(limits.packBytesMax / BLOCK_BYTES)}
git init --quiet --bare --template= --initial-branch=main
${run.script}`;
  const env = {
    ...run.env,
    GIT_DIR: '/work/repository',
    GIT_ALLOW_PROTOCOL: 'https:http:ssh',
    GIT_TERMINAL_PROMPT: '0',
    // Makes git refuse an object that would inflate beyond this size, before allocating memory.
    GIT_ALLOC_LIMIT: String(limits.treeBytesMax),
  };
  const command = ['sh', '-c', script, 'sh', ...run.args];
  const files = { ...run.files, '.gitconfig': CONFIG };
  try {
    return await runInSandbox({ ...run, command, files, env }, signal);
  } catch (error) {
    if (!(error instanceof SandboxError)) throw error;
    const linkRemedy = run.sshHost && unproxiedRemedy('SSH', run.sshHost);
    throw failureOf(error, limits, run.network && { linkRemedy });
  }
}

/** Throws ProgramMissing. The sandbox has the distribution's programs, and not those of /usr/local. */
export function requireProgram(name: keyof typeof PACKAGES): void {
  if (maybeFindProgram(`/usr/bin/${name}`)) return;
  throw missingProgram(`/usr/bin/${name}`, `run "${installCommand([PACKAGES[name]])}"`);
}

/** The error for a missing program. `action` tells the user how to install it. */
export function missingProgram(name: string, action: string): CheckoutError {
  const remedy = `${action} on every node that is not a worker`;
  return new CheckoutError('ProgramMissing', `${name} is not installed on the leader`, remedy);
}
