/** For commands that users paste into a shell. */

/** Returns `word` as one word of a POSIX shell, in quotes only if it needs them. */
export function shellQuote(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
