/** Builds HTML and XML from templates. Every value is escaped, unless it is a `Markup`. Pure. */

import { escapeControls } from '../../../../../cli/output.ts';
import type { Shape } from '../../../plots/shape.ts';

export class Markup {
  readonly source: string;

  constructor(source: string) {
    this.source = source;
  }
}

/** `undefined` and `false` are left out. */
type Value = Markup | string | number | undefined | false | readonly Value[];

/** A tag for template literals. Attribute values in the template must be quoted. */
export function markup(parts: TemplateStringsArray, ...values: readonly Value[]): Markup {
  return new Markup(parts.map((part, index) => part + sourceOf(values[index])).join(''));
}

/** The markup of a plot, or of a part of one. */
export function markupOf({ tag, attributes, children }: Shape): Markup {
  const pairs = Object.entries(attributes).map(([name, value]) => markup` ${name}="${value}"`);
  const content = children.map((child) => (typeof child === 'string' ? child : markupOf(child)));
  return markup`<${tag}${pairs}>${content}</${tag}>`;
}

function sourceOf(value: Value): string {
  if (value === undefined || value === false) return '';
  if (value instanceof Markup) return value.source;
  return typeof value === 'object' ? value.map(sourceOf).join('') : escapeText(String(value));
}

/** XML has no way to write most control characters, lone surrogates, U+FFFE and U+FFFF. */
function escapeText(text: string): string {
  return escapeControls(text.toWellFormed())
    .replace(/[\ufffe\uffff]/g, '\ufffd')
    .replace(/[&<>"']/g, (one) => `&#${one.charCodeAt(0)};`);
}
