/** Helpers that turn texts from the code, such as help texts, into Markdown. Pure. */

const COLUMNS = 120;

export const code = (text: string): string => `\`${text}\``;

/** Joins paragraphs, lists and headings. */
export const blocks = (...parts: readonly string[]): string => parts.filter(Boolean).join('\n\n');

/** A help text as a sentence: flags become code, and nothing else becomes markup. */
export function sentence(text: string): string {
  const marked = text.replace(/`[^`]*`|(?<![\w-])--[a-z][a-z-]*|[<*]/g, (found) => {
    if (found.startsWith('`')) return found;
    return found.startsWith('--') ? code(found) : `\\${found}`;
  });
  // Do not capitalize a text such as "vxlan: always tunnel", which begins with a case-sensitive
  // value.
  const capital = marked.replace(/^[a-z](?=[a-z']*,? )/, (letter) => letter.toUpperCase());
  return capital.endsWith('.') ? capital : `${capital}.`;
}

/** Breaks `text` into lines. None begins with a word that would start a list. */
export function wrap(text: string, indent = ''): string {
  const lines: string[] = [];
  for (const word of text.split(/ (?![-+] |\d+\. )/)) {
    const last = lines.at(-1);
    if (last === undefined) lines.push(word);
    else if (last.length + word.length < COLUMNS) lines[lines.length - 1] = `${last} ${word}`;
    else lines.push(indent + word);
  }
  return lines.join('\n');
}

/** An item of a list. */
export const item = (text: string): string => wrap(`- ${text}`, '  ');
