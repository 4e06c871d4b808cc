/**
 * Turns helm's standard error into the message of a condition. Secret values are masked, because
 * more people may read the condition than the Secrets. Pure.
 */

import type { Desired } from '../desired.ts';

const READ_CHARACTERS_MAX = 8_000;
const SHOWN_CHARACTERS_MAX = 700;
/**
 * With more words to mask, the error is withheld: searching for them would block the event loop.
 */
const SECRET_WORDS_MAX = 10_000;
/** A word to mask. Shorter words, such as `true`, also occur in helm's own messages. */
const SECRET_WORD = /[^\s"',{}[\]]{6,}/g;
/**
 * Finds where the cause begins, after warnings and progress lines. `helm repo update` prints the
 * cause before its `Error:` line.
 */
const CAUSE = /Unable to get an update|(?<=^Error: )/m;
/**
 * Matches the names that `releaseRun` gives to values files. A file of the chart with such a name
 * does not match, since helm prints its folder before it.
 */
const VALUES_FILE = /(?<= )values-(\d+)\.yaml/g;

/** One line of limited length, without the words of the chart's Secrets and without passwords in URLs. */
export function errorText(stderr: string, { values, access }: Desired): string {
  const from = Math.max(0, stderr.search(CAUSE));
  let text = stderr.slice(from, from + READ_CHARACTERS_MAX);
  const secrets = values.filter(({ isSecret }) => isSecret).map((file) => file.text);
  const words = [...secrets, access.auth['password']].join('\n').match(SECRET_WORD) ?? [];
  if (words.length > SECRET_WORDS_MAX)
    return 'the error is withheld, since valuesSecrets are too long to be removed from it';
  // Mask the longest words first, since one word may contain another.
  for (const word of [...new Set(words)].sort((one, other) => other.length - one.length)) {
    if (word.endsWith(':')) continue;
    text = text.replaceAll(word, '***').replaceAll(Buffer.from(word).toString('base64'), '***');
  }
  const line = text
    .replace(VALUES_FILE, (file, number) => values[number - 1]?.origin ?? file)
    .replace(/:\/\/[^\s/]+@/g, '://***@')
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim();
  return line.length > SHOWN_CHARACTERS_MAX ? `${line.slice(0, SHOWN_CHARACTERS_MAX)}...` : line;
}
