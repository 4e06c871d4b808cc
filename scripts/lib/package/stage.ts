/** The temporary folder in which a package is assembled. */

import { chmod, lstat, mkdir, mkdtemp, readdir, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { withProxies } from '../download-proxies.ts';

/** Enough to download a Node runtime over a slow link. */
const TOOL_DEADLINE_MS = 900_000;

/** Runs `work` with an empty folder, which is removed afterwards. */
export async function withStage<T>(work: (stage: string) => Promise<T>): Promise<T> {
  const stage = await mkdtemp(join(tmpdir(), 'skein-package-'));
  try {
    return await work(stage);
  } finally {
    await rm(stage, { recursive: true, force: true });
  }
}

/** Writes files, by their path in `stage`, and the folders above them. */
export async function writeFiles(
  stage: string,
  files: Readonly<Record<string, string | Buffer>>,
): Promise<void> {
  for (const [path, content] of Object.entries(files)) {
    await mkdir(dirname(join(stage, path)), { recursive: true });
    await writeFile(join(stage, path), content);
  }
}

/** Makes the modes independent of the umask. Returns the regular files from `stage`, sorted. */
export async function normalizeModes(stage: string): Promise<string[]> {
  const files: string[] = [];
  for (const path of ['.', ...(await readdir(stage, { recursive: true }))].sort()) {
    const stats = await lstat(join(stage, path));
    if (stats.isSymbolicLink()) continue;
    const isExecutable =
      stats.isDirectory() || ((stats.mode & 0o100) !== 0 && !/\.(node|c?js)$/.test(path));
    await chmod(join(stage, path), isExecutable ? 0o755 : 0o644);
    if (stats.isFile()) files.push(path);
  }
  return files;
}

/** Runs a tool, which may download, with further environment variables; resolves with its output. */
export function runTool(
  program: string,
  args: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<string> {
  return runCommand(program, args, {
    deadlineMs: TOOL_DEADLINE_MS,
    env: { ...withProxies(process.env), ...env },
  });
}
