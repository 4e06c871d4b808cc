/** One run of the program restic: its environment, its input and output, and its end. */

import { randomUUID } from 'node:crypto';
import { type FileHandle, mkdir, open, readlink, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { abortError } from '../../../lib/async.ts';
import { findProgram, searchPath } from '../../../lib/linux/find-program.ts';
import { type RunningProgram, startProgram } from '../../../lib/linux/program.ts';
import { openProgramAccess, unproxiedRemedy } from '../../../lib/outbound/programs.ts';
import { serversOf } from './access.ts';
import {
  failureOf,
  isHopeless,
  quote,
  ResticSilence,
  withNetworkCause,
  withoutVanished,
} from './failure.ts';
import type { RepositoryAccess } from './schemas.ts';
import { withoutLinks } from './without-links.ts';

export type ResticOptions = {
  /** For restic's temporary files, which take tens of megabytes. Created if it is missing. */
  readonly scratchDir: string;
  /** Default: no cache. */
  readonly cacheDir?: string | undefined;
  /** Default: unlimited. */
  readonly uploadKiBps?: number | undefined;
  readonly downloadKiBps?: number | undefined;
  /** Kills restic. Nothing else ends a backup, restore or prune whose connection has stalled. */
  readonly signal?: AbortSignal | undefined;
};

export type Invocation = {
  readonly args: readonly string[];
  /** restic's stdin. If it throws, restic is killed before it sees end of file. Default: none. */
  readonly input?: AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
  /**
   * The working directory. It is mounted so that no symbolic link is followed, because a pod may
   * replace a folder with a link. That needs root. Default: `/`, without such a mount.
   */
  readonly directory?: { readonly path: string; readonly access: 'ro' | 'rw' };
  /** The longest wait for the next output. Default: unlimited. */
  readonly silenceMsMax?: number;
};

type Supervised = Invocation & {
  readonly url: string;
  /** Resolves with ssh's log once restic has exited. */
  readonly logged: Promise<string>;
};

/** Returns a file with `content`, and a path under which child processes can open it. */
type ShareFile = (content: string) => Promise<{ file: FileHandle; path: string }>;

const STDERR_CHARACTERS_MAX = 8_192;
/** restic dies with this process, and yields the CPU and the disk to it and to pods. */
const WRAPPERS = ['--pdeathsig', 'KILL', 'nice', '-n10', 'ionice', '-t', '-c2', '-n7'];
const SSH_OPTIONS = [
  'BatchMode=yes',
  'IdentitiesOnly=yes',
  'StrictHostKeyChecking=yes',
  'GlobalKnownHostsFile=/dev/null',
  'UpdateHostKeys=no',
  'ConnectTimeout=30',
  'ServerAliveInterval=30',
];

/**
 * Yields restic's standard output, and ends without an error only if restic succeeded. Throws a
 * ResticError, prerequisite-missing, deadline-exceeded, aborted, or the error of the input.
 */
export async function* runRestic(
  access: RepositoryAccess,
  options: ResticOptions,
  invocation: Invocation,
): AsyncGenerator<Buffer> {
  const { scratchDir, cacheDir, uploadKiBps = 0, downloadKiBps = 0, signal } = options;
  const restic = findProgram({ program: 'restic', package: 'restic' });
  await mkdir(scratchDir, { recursive: true, mode: 0o700 });
  const files: FileHandle[] = [];
  const closeFiles = () => Promise.allSettled(files.splice(0).map((file) => file.close()));
  // Unlinked before it is written, so that no crash leaves a key behind.
  const share: ShareFile = async (content) => {
    const path = join(scratchDir, randomUUID());
    const file = await open(path, 'wx+', 0o600);
    files.push(file);
    await unlink(path);
    await file.writeFile(content);
    return { file, path: `/proc/${await readlink('/proc/self')}/fd/${file.fd}` };
  };
  const { url, backend } = access;
  const network = await openProgramAccess(serversOf(access));
  const release = (): Promise<unknown> => {
    network.close();
    return closeFiles();
  };
  try {
    const { flags, log } = await prepareBackend(access, share);
    const args = [
      ...[...WRAPPERS, ...entering(invocation), restic],
      cacheDir === undefined ? '--no-cache' : `--cache-dir=${cacheDir}`,
      `--limit-upload=${uploadKiBps}`,
      `--limit-download=${downloadKiBps}`,
      ...flags,
      ...invocation.args,
    ];
    if (signal?.aborted) throw abortError(signal);
    const authorities = await share(network.authorities);
    const env = { ...network.environment(authorities.path), ...environmentOf(access, scratchDir) };
    const running = startProgram('setpriv', args, { env, ownGroup: true });
    const logged = running.ended.then(() => readLog(log));
    // Also release the files and the proxy when restic exits: if the caller abandons this
    // generator, the `finally` below never runs.
    void logged.then(release);
    yield* supervise(running, { ...invocation, url, logged }, signal);
  } catch (error) {
    const sshRemedy = backend.kind === 'sftp' ? unproxiedRemedy('SFTP', backend.host) : undefined;
    throw await withNetworkCause(error, { url, explain: network.explain, sshRemedy });
  } finally {
    await release();
  }
}

function entering({ directory }: Invocation): string[] {
  return directory ? withoutLinks(directory.path, directory.access) : ['env', '--chdir=/'];
}

function environmentOf(access: RepositoryAccess, scratchDir: string): NodeJS.ProcessEnv {
  return {
    ...(access.backend.kind === 's3' && access.backend.variables),
    PATH: searchPath(),
    HOME: scratchDir,
    TMPDIR: scratchDir,
    RESTIC_REPOSITORY: access.url,
    RESTIC_PASSWORD: access.password,
  };
}

async function prepareBackend(
  { backend }: RepositoryAccess,
  share: ShareFile,
): Promise<{ flags: string[]; log?: FileHandle }> {
  if (backend.kind === 'directory') return { flags: [] };
  if (backend.kind === 's3') {
    const authority = backend.authorityPem && (await share(backend.authorityPem));
    return { flags: authority ? [`--cacert=${authority.path}`] : [] };
  }
  const ssh = findProgram({ program: 'ssh', package: 'openssh-client' });
  const settings = [
    ...SSH_OPTIONS,
    `IdentityFile=${(await share(backend.privateKey)).path}`,
    `UserKnownHostsFile=${(await share(backend.knownHosts)).path}`,
    `User=${backend.user}`,
    `Port=${backend.port}`,
  ].map((setting) => `-o${setting}`);
  // ssh logs to a file, because restic may exit before it has passed on ssh's error message.
  const log = await share('');
  const command = `${ssh} -F /dev/null -E ${log.path} ${settings.join(' ')}`;
  return { flags: [`--option=sftp.command=${command} -s ${backend.host} sftp`], log: log.file };
}

/** The start of the log; empty if there is none, or if it is closed. */
async function readLog(log: FileHandle | undefined): Promise<string> {
  const read = await log?.read({ position: 0 }).catch(() => undefined);
  return read?.buffer.toString('utf8', 0, read.bytesRead) ?? '';
}

async function* supervise(
  running: RunningProgram,
  { input = [], silenceMsMax, url, logged }: Supervised,
  signal: AbortSignal | undefined,
): AsyncGenerator<Buffer> {
  let killedFor: unknown;
  const kill = (error: unknown): void => {
    killedFor ??= error;
    running.kill();
    // The caller may have stopped reading, and an unread pipe would keep this process alive.
    running.stdout.destroy();
  };
  const onAbort = (): void => kill(signal && abortError(signal));
  let stderr = '';
  const stderrClosed = followErrors(running, (text) => {
    stderr = text;
    if (isHopeless(stderr)) kill(failureOf(url, { code: 1 }, stderr));
  });
  const onSilence = (waitedMs: number): void => {
    const said = stderr && ` (restic: ${quote(stderr)})`;
    const text = `${url} has not answered for ${waitedMs / 1000} s${said}; check the link to it`;
    kill(new ResticSilence(text));
  };
  const watchSilence = (): NodeJS.Timeout | undefined =>
    silenceMsMax === undefined ? undefined : setTimeout(onSilence, silenceMsMax, silenceMsMax);
  signal?.addEventListener('abort', onAbort, { once: true });
  // Not awaited: an input that stalls must not outlast restic.
  feed(running, input).catch(kill);
  let silence = watchSilence();
  try {
    for await (const chunk of running.stdout) {
      clearTimeout(silence);
      yield chunk as Buffer;
      silence = watchSilence();
    }
    const end = await running.ended;
    if (killedFor !== undefined) throw killedFor;
    if ('code' in end && end.code === 0) return;
    await stderrClosed;
    throw failureOf(url, end, (await logged) + stderr);
  } catch (error) {
    throw killedFor ?? error;
  } finally {
    clearTimeout(silence);
    signal?.removeEventListener('abort', onAbort);
    running.kill();
    await running.ended;
  }
}

/**
 * Writes `input` to restic's stdin. If `input` throws, stdin is left open: at end of file restic
 * would save the partial data as if it were complete.
 */
async function feed(
  { stdin }: RunningProgram,
  input: NonNullable<Invocation['input']>,
): Promise<void> {
  stdin.on('error', () => {}); // If restic exits early, its standard error has the reason.
  for await (const chunk of input) {
    if (await new Promise((resolve) => stdin.write(chunk, resolve))) return;
  }
  stdin.end();
}

/**
 * Calls `onText` with the tail of stderr as it grows, and resolves when stderr closes. Errors about
 * vanished files are dropped, so that a flood of them cannot push out other errors.
 */
function followErrors({ stderr }: RunningProgram, onText: (end: string) => void): Promise<unknown> {
  let text = '';
  stderr.setEncoding('utf8').on('error', () => {});
  stderr.on('data', (more: string) => {
    text = withoutVanished(text + more).slice(-STDERR_CHARACTERS_MAX);
    onText(text);
  });
  return new Promise((resolve) => stderr.once('close', resolve));
}
