/**
 * Runs a program on untrusted input: without privileges, in a root of its own on a tmpfs. Of the host
 * it sees programs and libraries. With the network it gets the resolver's settings, and Skein's
 * proxy and CAs.
 */

import { pack } from 'tar-stream';
import { systemClock } from '../lib/clock.ts';
import { SkeinError } from '../lib/errors.ts';
import { TimeBudget } from '../lib/event-loop/time-budget.ts';
import { attemptCommand, type CommandOutcome } from '../lib/linux/command.ts';
import {
  openProgramAccess,
  type ProgramAccess,
  type ProgramFailure,
  type ProgramServers,
} from '../lib/outbound/programs.ts';

export type SandboxFile = string | Buffer | { readonly linkTo: string };

export type SandboxRun = {
  readonly command: readonly string[];
  /** Binaries that may lie outside /usr/bin, by the name that they get in `/`. Default: none. */
  readonly programs?: Readonly<Record<string, string>>;
  /** By path in the working directory, `/work`. Default: none. */
  readonly files?: Readonly<Record<string, SandboxFile>> | Map<string, SandboxFile>;
  /** Besides PATH and HOME. Default: none. */
  readonly env?: NodeJS.ProcessEnv;
  /** Gives the host's network, for calls to these servers. Default: no network at all. */
  readonly network?: ProgramServers | undefined;
  readonly deadlineMs: number;
  /** Default 16 MiB. */
  readonly outputBytesMax?: number;
  /** Gets the standard error of a run that succeeds. Default: it is dropped. */
  readonly onStderr?: (text: string) => void;
};

/** Its message is the program's standard error, if there is any. */
export class SandboxError extends SkeinError {
  readonly limit: CommandOutcome['limit'];
  readonly network: ProgramFailure;

  constructor({ error = '', stderr, limit }: CommandOutcome, network: ProgramFailure = {}) {
    super('command-failed', stderr.trim() || error);
    this.limit = limit;
    this.network = network;
  }
}

/** No account of the host has this id. */
const USER = 2_147_480_002;
const FILES_MIB_MAX = 256;
const MEMORY_KIB_MAX = 2 * 1024 * 1024;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;
/** In the working directory. */
const AUTHORITIES = '.machine-ca.crt';
const ENVIRONMENT = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', HOME: '/work' };

/**
 * `$0` is `online` or `offline`. Then come each program's name and path, `--` and the command.
 * Standard input is a tar of the files, which is unpacked only without privileges. Any directory serves
 * as the mount point, and every host has /sys. The old root is detached, or it would keep the pods'
 * volumes mounted. ssh needs its user in /etc/passwd.
 */
const ENTER = `set -e
echo 1000 > /proc/self/oom_score_adj
ulimit -d ${MEMORY_KIB_MAX}
ulimit -c 0
umask 022
mount -n -t tmpfs -o size=${FILES_MIB_MAX}m,mode=755,nosuid,nodev,noexec sandbox /sys
cd /sys
mkdir -p dev etc old tmp usr work
for path in bin lib lib64 usr/bin usr/lib usr/lib64 usr/libexec; do
  if [ -d /$path ]; then mkdir $path; mount -n --bind -o ro /$path $path; fi
done
if [ "$0" = online ]; then
  for path in etc/hosts etc/resolv.conf; do
    if [ -f /$path ]; then cat /$path > $path; fi
  done
fi
echo sandbox:x:${USER}:${USER}::/work:/bin/sh > etc/passwd
while [ "$1" != -- ]; do : > "$1"; mount -n --bind -o ro "$2" "$1"; shift 2; done
shift
for path in dev/null dev/urandom; do : > $path; mount -n --bind /$path $path; done
chown ${USER}:${USER} tmp work
ln -s old/proc proc # for umount
pivot_root . old
cd /work
umount -n -c -l /old
exec setpriv --reuid=${USER} --regid=${USER} --clear-groups --no-new-privs --pdeathsig KILL \\
  sh -c 'tar -x -f - && exec "$@"' sh "$@"`;

const WRAPPERS = [
  ...['--pdeathsig', 'KILL', 'nice', '-n5'],
  ...['unshare', '--mount', '--ipc', '--pid', '--kill-child'],
];

/** Resolves with standard output. Rejects with a SandboxError, or with aborted. Needs root. */
export async function runInSandbox(run: SandboxRun, signal: AbortSignal): Promise<Buffer> {
  if (run.network === undefined) return confine(run, {}, signal);
  const access = await openProgramAccess(run.network);
  try {
    const env = { ...access.environment(`/work/${AUTHORITIES}`), ...run.env };
    return await confine({ ...run, env }, access, signal);
  } finally {
    access.close();
  }
}

async function confine(
  run: SandboxRun,
  { authorities, explain }: Partial<ProgramAccess>,
  signal: AbortSignal,
): Promise<Buffer> {
  const { command, programs = {}, files = {}, network, deadlineMs } = run;
  const shell = network ? ['sh', '-c', ENTER, 'online'] : ['--net', 'sh', '-c', ENTER, 'offline'];
  const given = files instanceof Map ? [...files] : Object.entries(files);
  if (authorities !== undefined) given.push([AUTHORITIES, authorities]);
  const args = [...WRAPPERS, ...shell, ...Object.entries(programs).flat(), '--', ...command];
  // Allocate the maximum up front. Only the pages that are written take memory, and no long copy
  // blocks the event loop at the end.
  const output = Buffer.allocUnsafeSlow(run.outputBytesMax ?? OUTPUT_BYTES_MAX);
  let length = 0;
  const outcome = await attemptCommand('setpriv', args, {
    input: tarOf(given),
    env: { ...run.env, ...ENVIRONMENT },
    deadlineMs,
    signal,
    ownGroup: true,
    onOutput(chunk) {
      const copied = chunk.copy(output, length);
      length += copied;
      return copied === chunk.length;
    },
  });
  if (outcome.error !== undefined) throw new SandboxError(outcome, await explain?.(outcome.stderr));
  run.onStderr?.(outcome.stderr);
  return output.subarray(0, length);
}

function tarOf(files: readonly (readonly [string, SandboxFile])[]): AsyncIterable<Uint8Array> {
  const tar = pack();
  const fill = async (): Promise<void> => {
    const timeBudget = new TimeBudget(systemClock);
    for (const [name, file] of files) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      if (tar.destroyed) return;
      const header = { name, mode: 0o600, mtime: new Date(1000) };
      await new Promise((resolve) => {
        const entry =
          typeof file === 'string' || Buffer.isBuffer(file)
            ? tar.entry(header, file, resolve)
            : tar.entry({ ...header, type: 'symlink', linkname: file.linkTo }, resolve);
        // An error means that the program has ended early. Its own outcome reports why.
        entry.on('error', resolve);
      });
    }
    tar.finalize();
  };
  fill().catch((error: Error) => tar.destroy(error));
  return tar as AsyncIterable<Uint8Array>;
}
