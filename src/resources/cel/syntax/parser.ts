/** Parses CEL by recursive descent. It stops at the first error, which has upstream's words. */

import { type Extension, expandMacro } from './macros.ts';
import { KEYWORDS } from './names.ts';
import { END, literalOf, type Token, tokenize } from './tokens.ts';
import {
  call,
  DEPTH_MAX,
  type Expr,
  FatalIssue,
  type Issue,
  NOWHERE,
  qualifiedName,
} from './tree.ts';

/** The binary operators, grouped from the lowest precedence to the highest. */
const BINARY: readonly (readonly string[])[] = [
  ['<', '<=', '>', '>=', '==', '!=', 'in'],
  ['+', '-'],
  ['*', '/', '%'],
];
const LITERALS = ['true', 'false', 'null', 'double', 'int', 'uint', 'string'];
const OPERAND_STARTS = ['[', '{', '(', '.', '-', '!', 'name', ...LITERALS];
/** Tokens in the order in which a syntax error lists them as expected. */
const SIGNS = ['[', ']', '{', '}', '(', ')', '.', ',', '-', '!', '?', 'true', 'false', 'null'];

/** Parses `source`. Recoverable errors are added to `issues`; others throw FatalIssue. */
export function parse(source: string, extensions: readonly Extension[], issues: Issue[]): Expr {
  return new Parser(tokenize(source, issues), source.length, extensions).whole();
}

class Parser {
  readonly #tokens: readonly Token[];
  readonly #end: Token;
  readonly #extensions: readonly Extension[];
  readonly #isLegacy: boolean;
  #index = 0;
  #depth = 0;

  constructor(tokens: readonly Token[], length: number, extensions: readonly Extension[]) {
    this.#tokens = tokens;
    this.#end = { kind: END, text: END, at: length };
    this.#extensions = extensions;
    this.#isLegacy = extensions.includes('legacy');
  }

  whole(): Expr {
    const expr = this.#expression();
    if (this.#peek().kind !== END) throw this.#unexpected([END], END);
    return expr;
  }

  #expression(): Expr {
    if (++this.#depth > DEPTH_MAX) {
      throw new FatalIssue(NOWHERE, `expression recursion limit exceeded: ${DEPTH_MAX}`);
    }
    let expr = this.#logical('||');
    const mark = this.#accept('?');
    if (mark !== undefined) {
      const then = this.#isLegacy ? this.#expression() : this.#logical('||');
      this.#expect(':');
      expr = call(mark.at, '_?_:_', expr, then, this.#expression());
    }
    this.#depth--;
    return expr;
  }

  /**
   * Parses a chain of `||` or `&&` into one call with all operands, so that a long chain does not
   * count toward the depth limit.
   */
  #logical(sign: '||' | '&&'): Expr {
    const operand = () => (sign === '||' ? this.#logical('&&') : this.#binary(0));
    const first = operand();
    const { kind, at } = this.#peek();
    if (kind !== sign) return first;
    const args = [first];
    while (this.#accept(sign)) args.push(operand());
    return { kind: 'call', at, name: `_${sign}_`, isMethod: false, args };
  }

  #binary(level: number): Expr {
    const signs = BINARY[level];
    if (signs === undefined) return this.#unary();
    let expr = this.#binary(level + 1);
    while (signs.includes(this.#peek().kind)) {
      const { kind, at } = this.#take();
      expr = call(at, kind === 'in' ? '@in' : `_${kind}_`, expr, this.#binary(level + 1));
    }
    return expr;
  }

  #unary(): Expr {
    const { kind, at } = this.#peek();
    if ((kind !== '!' && kind !== '-') || this.#isAtNegativeNumber()) return this.#member();
    let count = 0;
    while (this.#accept(kind)) count++;
    if (['!', '-'].includes(this.#peek().kind) && !this.#isAtNegativeNumber()) {
      throw this.#noAlternative(kind);
    }
    return count % 2 === 0 ? this.#member() : call(at, `${kind}_`, this.#member());
  }

  #member(): Expr {
    for (let expr = this.#primary(); ; ) {
      const { kind, at } = this.#peek();
      const name = kind === '{' ? qualifiedName(expr) : undefined;
      if (name !== undefined) expr = this.#message(name);
      else if (this.#accept('.')) expr = this.#selection(expr, at);
      else if (this.#accept('[')) {
        this.#requireOperand('?');
        expr = call(at, this.#accept('?') ? '_[?_]' : '_[_]', expr, this.#expression());
        this.#expect(']');
      } else return expr;
    }
  }

  #selection(operand: Expr, at: number): Expr {
    const mode = this.#accept('?') ? 'optional' : 'plain';
    const field = this.#name();
    if (mode === 'plain' && this.#peek().kind === '(') return this.#call(field, [operand]);
    return { kind: 'select', at, operand, field, mode };
  }

  #primary(): Expr {
    this.#requireOperand();
    const { kind, at } = this.#peek();
    if (kind === '-' || LITERALS.includes(kind)) {
      const sign = this.#accept('-') ? -1 : 1;
      return { kind: 'literal', at, value: literalOf({ ...this.#take(), at }, sign) };
    }
    if (this.#accept('(')) {
      const expr = this.#expression();
      this.#expect(')');
      return expr;
    }
    if (kind === '[') return { kind: 'list', at, items: this.#items(']', () => ({})) };
    if (kind === '{') {
      const head = () => ({ key: this.#expression(), at: this.#expect(':').at });
      return { kind: 'map', at, items: this.#items('}', head) };
    }
    this.#accept('.');
    const name = this.#name();
    if (KEYWORDS.has(name) && !this.#isLegacy)
      throw new FatalIssue(at, `reserved identifier: ${name}`);
    return this.#peek().kind === '(' ? this.#call(name, []) : { kind: 'name', at, name };
  }

  #message(name: string): Expr {
    const { at } = this.#peek();
    const head = () => ({ field: this.#name(), at: this.#expect(':').at });
    return { kind: 'message', at, name, items: this.#items('}', head) };
  }

  #call(name: string, receiver: readonly Expr[]): Expr {
    const { at } = this.#take();
    const args = [...receiver];
    this.#requireOperand(')');
    if (this.#peek().kind !== ')') {
      do args.push(this.#expression());
      while (this.#accept(',') && !(this.#isLegacy && this.#peek().kind === ')'));
    }
    this.#expect(')');
    const isMethod = receiver.length > 0;
    return expandMacro({ kind: 'call', at, name, isMethod, args }, this.#extensions);
  }

  /** The items between brackets; `head` parses the key before each value. */
  #items<Head>(closing: string, head: () => Head) {
    this.#take();
    this.#requireOperand(closing, ',', '?');
    if (this.#peek(1).kind === closing) this.#accept(',');
    const items = [];
    while (!this.#accept(closing)) {
      const isOptional = this.#accept('?') !== undefined;
      items.push({ isOptional, ...head(), value: this.#expression() });
      if (this.#accept(',') || this.#peek().kind === closing) continue;
      throw this.#unexpected([closing, ','], `{'${closing}', ','}`);
    }
    return items;
  }

  #name(): string {
    const { kind, at } = this.#peek();
    if (kind === 'name') return this.#take().text;
    if (kind === 'quoted') throw new FatalIssue(at, "unsupported syntax: '`'");
    if (LITERALS.includes(kind)) throw this.#unexpected(['name'], 'IDENTIFIER');
    throw this.#noAlternative(this.#peek(-1).text);
  }

  #isAtNegativeNumber(): boolean {
    return this.#peek().kind === '-' && ['int', 'double'].includes(this.#peek(1).kind);
  }

  #peek(ahead = 0): Token {
    return this.#tokens[this.#index + ahead] ?? this.#end;
  }

  #take(): Token {
    return this.#tokens[this.#index++] ?? this.#end;
  }

  #accept(kind: string): Token | undefined {
    return this.#peek().kind === kind ? this.#take() : undefined;
  }

  #expect(sign: string): Token {
    const { kind, text } = this.#peek();
    if (kind === sign) return this.#take();
    const couldFollow =
      sign === ':' ? OPERAND_STARTS.includes(kind) : kind === END && this.#depth === 1;
    if (!couldFollow || this.#peek(1).kind === sign) throw this.#unexpected([sign], `'${sign}'`);
    throw this.#error(`missing '${sign}' at '${text}'`);
  }

  #requireOperand(...others: readonly string[]): void {
    const { kind } = this.#peek();
    if (OPERAND_STARTS.includes(kind) || others.includes(kind)) return;
    const kinds = [...OPERAND_STARTS, ...others];
    const signs = SIGNS.filter((sign) => kinds.includes(sign)).join("', '");
    throw this.#unexpected(
      kinds,
      `{'${signs}', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, BYTES, IDENTIFIER}`,
    );
  }

  #unexpected(kinds: readonly string[], expected: string): FatalIssue {
    const how = kinds.includes(this.#peek(1).kind) ? 'extraneous' : 'mismatched';
    return this.#error(`${how} input '${this.#peek().text}' expecting ${expected}`);
  }

  #noAlternative(before: string): FatalIssue {
    const { kind, text } = this.#peek();
    return this.#error(`no viable alternative at input '${before}${kind === END ? '' : text}'`);
  }

  #error(message: string): FatalIssue {
    return new FatalIssue(this.#peek().at, `Syntax error: ${message}`);
  }
}
