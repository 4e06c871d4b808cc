/**
 * Reduces the common regular expressions of Ingress paths, such as `(?i)^/api(/|$)(.*)`, to literal
 * prefixes. The results are valid for paths that consist of visible ASCII characters.
 */

/** The set of paths that begin with `text`, or equal it if `isWhole` is set. Case is ignored. */
export type PathForm = {
  readonly text: string;
  readonly isWhole?: boolean;
  /**
   * The capture groups, from group 1 on. Absent if it is not certain that the expression matches
   * all of these paths.
   */
  readonly groups?: readonly Group[];
};

/**
 * The value of a capture group: `text`, followed by the rest of the path after the form's text if
 * `hasRest` is set.
 */
export type Group = { readonly text: string; readonly hasRest?: boolean };

const START = '(?i)^';
/** Characters that stand for themselves, and escaped dots and hyphens. */
const LITERAL = /^(?:[\w/~:@=,&-]|\\[.-])*/;
const SEGMENT_END = '(/|$)';

const NOTHING: Group = { text: '' };
const SLASH: Group = { text: '/' };
const REST: Group = { text: '', hasRest: true };

/**
 * For each known ending of an expression, the forms that follow its literal start, the preferred
 * form first.
 */
const ENDINGS: Readonly<Record<string, readonly PathForm[]>> = {
  '': [{ text: '', groups: [] }],
  $: [{ text: '', isWhole: true, groups: [] }],
  '.*': [{ text: '', groups: [] }],
  '(.*)': [{ text: '', groups: [REST] }],
  '(/.*)': [{ text: '/', groups: [{ text: '/', hasRest: true }] }],
  '/?(.*)': [
    { text: '/', groups: [REST] },
    { text: '', groups: [REST] },
  ],
  [`${SEGMENT_END}(.*)`]: [
    { text: '/', groups: [SLASH, REST] },
    { text: '', isWhole: true, groups: [NOTHING, NOTHING] },
  ],
};

/** Returns forms that cover every path that the expression matches; the first that fits applies. */
export function formsOf(regex: string): readonly PathForm[] {
  const source = regex.startsWith(START) ? regex.slice(START.length) : undefined;
  if (source === undefined || source.replaceAll(SEGMENT_END, '').includes('|'))
    return [{ text: '' }];
  const [literal = ''] = LITERAL.exec(source) ?? [];
  // A quantifier after the literal can make its last character optional, so that character is
  // dropped. Flags or an empty `\Q\E` may stand between the two, and are treated the same.
  const isOptional = /^(?:[?*{]|\(\?|\\Q)/.test(source.slice(literal.length));
  const start = isOptional ? literal.replace(/\\?.$/, '') : literal;
  const ending = source.slice(start.length).replace(/(?<=\.\*\)?)\$$/, '');
  const text = start.replaceAll('\\', '');
  const forms = Object.hasOwn(ENDINGS, ending) ? ENDINGS[ending] : undefined;
  return (forms ?? [{ text: '' }]).map((form) => ({ ...form, text: text + form.text }));
}
