/**
 * Reads the common regular expressions of Ingress paths, such as `(?i)^/api(/|$)(.*)`, as texts that
 * a path begins with. The statements hold for paths of visible ASCII.
 */

/** The paths that begin with `text` in any case, or equal it if it is whole. */
export type PathForm = {
  readonly text: string;
  readonly isWhole?: boolean;
  /** From group 1 on. Absent if the expression need not match these paths. */
  readonly groups?: readonly Group[];
};

/** A text, which the part of the path behind the form may follow. */
export type Group = { readonly text: string; readonly hasRest?: boolean };

const START = '(?i)^';
/** Characters that stand for themselves, and escaped dots and hyphens. */
const LITERAL = /^(?:[\w/~:@=,&-]|\\[.-])*/;
const SEGMENT_END = '(/|$)';

const NOTHING: Group = { text: '' };
const SLASH: Group = { text: '/' };
const REST: Group = { text: '', hasRest: true };

/** By the end of an expression: its forms behind the literal start, the preferred one first. */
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
  // A quantifier behind the literal applies to its last character, also after flags or an empty quote.
  const isOptional = /^(?:[?*{]|\(\?|\\Q)/.test(source.slice(literal.length));
  const start = isOptional ? literal.replace(/\\?.$/, '') : literal;
  const ending = source.slice(start.length).replace(/(?<=\.\*\)?)\$$/, '');
  const text = start.replaceAll('\\', '');
  const forms = Object.hasOwn(ENDINGS, ending) ? ENDINGS[ending] : undefined;
  return (forms ?? [{ text: '' }]).map((form) => ({ ...form, text: text + form.text }));
}
