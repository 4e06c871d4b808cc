/** Runs commands through the program `nft`, for the times when libnftables must not be called. */

import { SkeinError } from '../../../../src/lib/errors.ts';
import { attemptCommand } from '../../../../src/lib/linux/command.ts';
import { findProgram } from '../../../../src/lib/linux/find-program.ts';

/** The ruleset of thousands of Services takes many seconds on a small board. */
const DEADLINE_MS = 300_000;

/** Resolves with the output. Rejects with network-failed, as a call of the library does. */
export async function runNftProgram(script: string, format: 'text' | 'json'): Promise<string> {
  const program = findProgram({ program: 'nft', package: 'nftables' });
  // The chunks are collected here, because a listing may exceed the output limit of a command.
  const chunks: Buffer[] = [];
  const options = { deadlineMs: DEADLINE_MS, onOutput: (chunk: Buffer) => chunks.push(chunk) > 0 };
  const { error, stderr } = await (format === 'json'
    ? attemptCommand(program, ['-j', script], options)
    : attemptCommand(program, ['-f', '-'], { ...options, input: script }));
  if (error === undefined) return Buffer.concat(chunks).toString('utf8');
  const text = `nftables refused a transaction: ${stderr.trim() || error}`;
  throw new SkeinError('network-failed', text, { retryable: true });
}
