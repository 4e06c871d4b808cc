/** A real git repository in a temporary folder. */

import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Test } from 'tap';
import type { SandboxFile } from '../../../../src/extension/sandbox.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';

/** By path. Null removes a file or folder. */
export type Changes = Readonly<Record<string, SandboxFile | null>>;

export class TestRepository {
  /** For keys and other files that are not committed. */
  readonly home: string;
  /** The work tree. */
  readonly path: string;
  /** Without the settings of the machine's user. */
  readonly env: NodeJS.ProcessEnv;

  private constructor(home: string) {
    this.home = home;
    this.path = join(home, 'shop');
    this.env = { PATH: process.env['PATH'], HOME: home, GIT_CONFIG_NOSYSTEM: '1' };
  }

  /** Has the branch `main`, and no commit. `options` are those of `git init`. */
  static async create(t: Test, ...options: readonly string[]): Promise<TestRepository> {
    const repository = new TestRepository(await mkdtemp(join(tmpdir(), 'skein-git-')));
    t.teardown(() => rm(repository.home, { recursive: true, force: true }));
    await mkdir(repository.path);
    await writeFile(`${repository.home}/.gitconfig`, '[user]\nname=Ada\nemail=ada@example.com\n');
    await repository.git('init', '--initial-branch=main', ...options);
    return repository;
  }

  /** Returns the output, trimmed. */
  git(...args: readonly string[]): Promise<string> {
    return this.pipe('', ...args);
  }

  /** As `git`, with standard input. */
  async pipe(input: string, ...args: readonly string[]): Promise<string> {
    return (await runCommand('git', ['-C', this.path, ...args], { env: this.env, input })).trim();
  }

  /** Returns the commit's id. `options` are those of `git commit`. */
  async commit(
    changes: Changes,
    message = 'Change',
    ...options: readonly string[]
  ): Promise<string> {
    for (const [name, content] of Object.entries(changes)) {
      const path = join(this.path, name);
      await rm(path, { recursive: true, force: true });
      if (content === null) continue;
      await mkdir(dirname(path), { recursive: true });
      if (typeof content === 'string' || Buffer.isBuffer(content)) await writeFile(path, content);
      else await symlink(content.linkTo, path);
    }
    await this.git('add', '--all');
    await this.git('commit', '--quiet', '--allow-empty', '--message', message, ...options);
    return this.git('rev-parse', 'HEAD');
  }

  /** Makes an SSH key in `home`, and returns its path. */
  async sshKey(name: string, passphrase = ''): Promise<string> {
    const path = join(this.home, name);
    await runCommand('ssh-keygen', ['-q', '-t', 'ed25519', '-N', passphrase, '-f', path]);
    return path;
  }
}

/** A Secret's `data` for these texts. */
export function secretData(
  texts: Readonly<Record<string, string | Buffer>>,
): Record<string, string> {
  return Object.fromEntries(
    Object.entries(texts).map(([key, text]) => [key, Buffer.from(text).toString('base64')]),
  );
}
