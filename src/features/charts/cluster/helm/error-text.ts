/** Makes helm's standard error fit for a condition, which more people may read than a Secret. Pure. */

import type { Desired } from '../desired.ts';

const READ_CHARACTERS_MAX = 8_000;
const SHOWN_CHARACTERS_MAX = 700;
/** A search for more words would block the event loop. */
const SECRET_WORDS_MAX = 10_000;
/** Shorter words, such as `true`, are also helm's own. */
const SECRET_WORD = /[^\s"',{}[\]]{6,}/g;
/** Where the cause begins, after warnings and progress. `helm repo update` names it before its error. */
const CAUSE = /Unable to get an update|(?<=^Error: )/m;
/** As `releaseRun` names it. A chart's own file of such a name has a folder before it. */
const VALUES_FILE = /(?<= )values-(\d+)\.yaml/g;

/** One line of limited length, without the words of the chart's Secrets and without passwords in URLs. */
export function errorText(stderr: string, { values, access }: Desired): string {
  const from = Math.max(0, stderr.search(CAUSE));
  let text = stderr.slice(from, from + READ_CHARACTERS_MAX);
  const secrets = values.filter(({ isSecret }) => isSecret).map((file) => file.text);
  const words = [...secrets, access.auth['password']].join('\n').match(SECRET_WORD) ?? [];
  if (words.length > SECRET_WORDS_MAX)
    return 'the error is withheld, since valuesSecrets are too long to be removed from it';
  // The longest first, since one may be a part of another.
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
