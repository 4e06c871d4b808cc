/** Lets the program `diff` compare the two texts of an object. */

import { execFile } from 'node:child_process';
import { mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { SkeinError } from '../../../lib/errors.ts';
import { findProgram } from '../../../lib/linux/find-program.ts';
import { removeTree } from '../../../lib/linux/remove-tree.ts';
import type { ObjectChange } from './object-changes.ts';

const DEADLINE_MS = 60_000;
const OUTPUT_BYTES_MAX = 64 * 1024 * 1024;

/** The lines for one object. Rejects with prerequisite-missing or command-failed. */
export async function unifiedDiff({ name, verb, before, after }: ObjectChange): Promise<string[]> {
  if (verb === 'kept')
    return [`# ${name} is kept: the Bundle drops it, but it is never deleted automatically.`];
  const heading = [
    verb === 'added' ? '--- /dev/null' : `--- ${name}`,
    verb === 'deleted' ? '+++ /dev/null' : `+++ ${name}`,
  ];
  if (verb === 'changed')
    return [...heading, ...linesOf(await runDiff(before, after)).slice(heading.length)];
  const lines = linesOf(before || after).map((line) => (before ? '-' : '+') + line);
  return [
    ...heading,
    before ? `@@ -1,${lines.length} +0,0 @@` : `@@ -0,0 +1,${lines.length} @@`,
    ...lines,
  ];
}

const linesOf = (text: string): string[] => text.replace(/\n$/, '').split('\n');

async function runDiff(before: string, after: string): Promise<string> {
  const program = findProgram({ program: 'diff', package: 'diffutils' });
  const cwd = await mkdtemp(join(tmpdir(), 'skein-diff-'));
  try {
    await Promise.all([
      writeFile(join(cwd, 'before'), before),
      writeFile(join(cwd, 'after'), after),
    ]);
    const options = { cwd, timeout: DEADLINE_MS, maxBuffer: OUTPUT_BYTES_MAX };
    return (await promisify(execFile)(program, ['-a', '-u', 'before', 'after'], options)).stdout;
  } catch (cause) {
    const {
      code,
      stdout = '',
      stderr,
    } = cause as { code?: unknown; stdout?: string; stderr?: string };
    // `diff` exits with 1 if the texts differ.
    if (code === 1) return stdout;
    throw new SkeinError('command-failed', `diff failed: ${stderr?.trim() || cause}`, { cause });
  } finally {
    await removeTree(cwd);
  }
}
