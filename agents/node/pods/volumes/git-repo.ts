/**
 * gitRepo volumes, deprecated upstream because a malicious repository can make git run code. Here
 * git runs as the user nobody in a temporary directory, without hooks, configuration, credentials
 * or submodules, and only over HTTP(S) and git://. The files are then copied into the volume.
 */

import { chmod, chown, mkdir, mkdtemp, readdir, rename } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { messageOf } from '../../../../src/lib/errors.ts';
import { attemptCommand, runCommand } from '../../../../src/lib/linux/command.ts';
import { removeTree } from '../../../../src/lib/linux/remove-tree.ts';
import { exists } from '../../../../src/lib/missing-files.ts';
import {
  inspectionRemedy,
  unproxiedRemedy,
  withProgramAccess,
} from '../../../../src/lib/outbound/programs.ts';
import type { Volume } from '../../../common/kinds.ts';
import { setVolumeOwnership } from './ownership.ts';

type GitRepo = NonNullable<Volume['gitRepo']>;

type GitRun = {
  readonly cwd: string;
  readonly env?: NodeJS.ProcessEnv;
  readonly signal: AbortSignal;
};

const NOBODY = 65_534;
/** setpriv arguments that drop all privileges. */
const AS_NOBODY = [`--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups', '--no-new-privs'];
/** An upper bound; the caller's signal normally aborts first. */
const DEADLINE_MS = 600_000;
const PROTOCOLS = ['http', 'https', 'git'];
/** What git appends to a repository's URL for its first request. */
const REFS = '/info/refs?service=git-upload-pack';
const HARDENING = [
  ...['-c', 'core.hooksPath=/dev/null'],
  ...['-c', 'core.fsmonitor=false'],
  ...['-c', 'credential.helper='],
  ...['-c', 'submodule.recurse=false'],
];

/** Validates the source; returns an error message, or undefined. Pure. */
export function gitRepoProblem(source: GitRepo): string | undefined {
  const { repository, revision = '', directory = '' } = source;
  const [protocol = ''] = /^[a-z]+(?=:\/\/)/.exec(repository) ?? [];
  if (!PROTOCOLS.includes(protocol)) {
    const allowed = PROTOCOLS.map((name) => `${name}://`).join(', ');
    return `repository "${withoutSecrets(repository)}" must begin with one of ${allowed}`;
  }
  if (revision.startsWith('-')) return `"${revision}" is not a valid revision`;
  if (/^[-/]/.test(directory) || directory.split('/').includes('..')) {
    return `"${directory}" is not a valid directory: it must be relative and must not contain '..'`;
  }
  return undefined;
}

/** Clones into `path` unless it exists. Returns an error message, or undefined. */
export async function setUpGitRepo(
  source: GitRepo,
  path: string,
  how: { readonly fsGroup: number | undefined; readonly signal: AbortSignal },
): Promise<string | undefined> {
  const problem = gitRepoProblem(source);
  if (problem !== undefined || (await exists(path))) return problem;
  const { fsGroup: gid, signal } = how;
  const tempDir = await mkdtemp(join(tmpdir(), 'skein-git-'));
  const next = `${path}.next`;
  try {
    const clone = await cloneTo(tempDir, source, signal);
    await removeTree(next);
    const target = join(next, source.directory || clone);
    await mkdir(dirname(target), { recursive: true });
    // The copy is owned by root; symlinks are not followed.
    const files = ['--', join(tempDir, clone), target];
    await runCommand('cp', ['-dR', '--preserve=mode,timestamps', ...files], { signal });
    await chmod(next, 0o777);
    if (gid !== undefined) {
      await setVolumeOwnership(next, { gid, policy: 'Always', readOnly: false, signal });
    }
    await rename(next, path);
    return undefined;
  } catch (error) {
    signal.throwIfAborted();
    return withoutSecrets(messageOf(error));
  } finally {
    await removeTree(tempDir);
  }
}

/** Clones into `tempDir`, hands it back to root, and returns the clone's directory name. */
async function cloneTo(tempDir: string, source: GitRepo, signal: AbortSignal): Promise<string> {
  const { repository, revision } = source;
  await chown(tempDir, NOBODY, NOBODY);
  await download(repository, tempDir, signal);
  const [name = ''] = await readdir(tempDir);
  if (revision)
    await git(['checkout', '--quiet', revision, '--'], { cwd: join(tempDir, name), signal });
  await chown(tempDir, 0, 0);
  return name;
}

/** Runs `git clone`. If the way to the server fails, the error names the hop. */
function download(repository: string, cwd: string, signal: AbortSignal): Promise<void> {
  const url = URL.parse(withoutSecrets(repository).replace(/\/?$/, REFS));
  const isHttp = url?.protocol.startsWith('http');
  const servers = url && isHttp ? { url } : { isOnly: url !== null };
  return withProgramAccess(servers, async (env, { explain }) => {
    try {
      await git(['clone', '--quiet', '--template=', '--', repository], { cwd, env, signal });
    } catch (error) {
      signal.throwIfAborted();
      const message = messageOf(error);
      const { outage, proxy } = await explain(message);
      if (outage) throw new Error(`failed to clone ${repository}: ${outage.message}`);
      const remedy = isHttp
        ? proxy && /certificate/.test(message) && inspectionRemedy(proxy)
        : url &&
          /errno=|unable to look up/.test(message) &&
          unproxiedRemedy('git://', url.hostname);
      throw remedy ? new Error(`${message}; ${remedy}`) : error;
    }
  });
}

async function git(args: readonly string[], { cwd, env: given, signal }: GitRun): Promise<void> {
  const places = (process.env['PATH'] ?? '').split(':').map((path) => exists(join(path, 'git')));
  if (!(await Promise.all(places)).includes(true))
    throw new Error('git is not installed on this node');
  const env = {
    ...given,
    PATH: process.env['PATH'],
    HOME: '/nonexistent',
    GIT_ALLOW_PROTOCOL: PROTOCOLS.join(':'),
    GIT_CONFIG_NOSYSTEM: '1',
    GIT_CONFIG_GLOBAL: '/dev/null',
    GIT_TERMINAL_PROMPT: '0',
  };
  const command = [...AS_NOBODY, 'git', '-C', cwd, ...HARDENING, ...args];
  const options = { env, signal, deadlineMs: DEADLINE_MS };
  const { error, stderr } = await attemptCommand('setpriv', command, options);
  if (error === undefined) return;
  // git's own error is the last line, after any text of the server.
  const reason = stderr.trim().split('\n').at(-1) || error;
  throw new Error(`failed to exec 'git ${args.join(' ')}': ${reason}`);
}

/** Strips credentials from URLs, because the text goes into an event. */
function withoutSecrets(text: string): string {
  return text.replace(/(:\/\/)[^/@\s]*@/g, '$1');
}
