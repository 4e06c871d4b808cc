/** Splits a partly typed line into words as a shell would, without running anything. Pure. */

/** A part of a word: quoted text, which may lack its closing quote; an escape; or plain text. */
const PART = /'([^']*)'?|"([^"]*)"?|\\(.)|([^\s'"\\]+)/gs;
const WORD = new RegExp(`(?:${PART.source})+`, 'gs');

/** Expands `~/` and variables. After a final space the last word is empty. */
export function splitLine(line: string, environment: NodeJS.ProcessEnv): string[] {
  const expand = (text: string): string =>
    text.replace(/\$(?:(\w+)|\{(\w+)\})/g, (_, bare, braced) => environment[bare ?? braced] ?? '');
  // If the line is empty or ends in whitespace, append '' so that the last word is empty. If that
  // whitespace is escaped, the quotes join the last word instead and add nothing to it.
  const words = `${line.replaceAll('\\\n', '')}${/(^|\s)$/.test(line) ? "''" : ''}`.match(WORD);
  return (words ?? []).map((word) =>
    word
      .replace(/^~(?=\/)/, '$HOME')
      .replace(
        PART,
        (_, single, double, escaped, plain) => single ?? escaped ?? expand(double ?? plain),
      ),
  );
}
