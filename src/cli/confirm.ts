/** Questions to the person at the terminal. */

import { SkeinError } from '../lib/errors.ts';
import { sayAside } from './output.ts';

/**
 * Asks for confirmation before a step that can lose data; callers skip it for `--yes`. Prints the
 * consequences, and rejects with aborted unless the user types yes at a terminal.
 */
export async function askToGoOn(consequences: readonly string[]): Promise<void> {
  sayAside(consequences.join('\n'));
  if (!process.stdin.isTTY) throw new SkeinError('aborted', 'nothing was changed; add --yes');
  const answer = await readAnswer('Type yes to go on: ');
  if (answer !== 'yes') throw new SkeinError('aborted', 'nothing was changed');
}

/** Resolves with the value of the choice whose number the user types; else rejects with aborted. */
export async function askToChoose<T>(
  question: string,
  choices: readonly { readonly text: string; readonly value: T }[],
): Promise<T> {
  sayAside([question, ...choices.map(({ text }, at) => `  ${at + 1}) ${text}`)].join('\n'));
  const choice = choices[Number(await readAnswer('Type the number of your choice: ')) - 1];
  if (choice === undefined) throw new SkeinError('aborted', 'nothing was chosen or changed');
  return choice.value;
}

async function readAnswer(prompt: string): Promise<string> {
  const { createInterface } = await import('node:readline');
  process.stderr.write(prompt);
  const lines = createInterface({ input: process.stdin });
  const { value = '' } = await lines[Symbol.asyncIterator]().next();
  lines.close();
  return value.trim();
}
