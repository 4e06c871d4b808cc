/**
 * Hooks on the functions and operators of a checked program. One call cannot be interrupted, so
 * each announces its worst case to the budget on the event loop (lib/work-budget.ts) before it
 * runs. `matches` gets RE2 syntax, where the library has JavaScript's.
 */
import { hasBudget, spend } from '../../lib/work-budget.ts';
import { patternOf } from '../patterns/pattern.ts';
import { type CelNode, unwrapOptional } from './language.ts';

const STEPS_PER_CALL = 20;
const STEPS_PER_VALUE = 4;
/** Strings are compared and copied by native code. */
const CHARACTERS_PER_STEP = 8;

/** Functions whose time does not depend on their arguments, or that announce it themselves. */
const UNWEIGHED: ReadonlySet<string> = new Set(
  'dyn type of or orValue value hasValue first last find findAll'.split(' '),
);
const LINEAR: ReadonlySet<string> = new Set(
  'size startsWith endsWith lowerAscii upperAscii trim substring string bytes'.split(' '),
);
const OPERATORS: ReadonlySet<string> = new Set('== != < <= > >= + in'.split(' '));

/** Hooks one node, if it is a call or an operator that reads all of its operands. */
export function hookOperation(node: CelNode): void {
  const { op, args, handle } = node;
  if (handle === undefined) return;
  if (OPERATORS.has(op)) {
    node.handle = (left, right, ast, evaluator) => {
      if (hasBudget()) spend(operatorSteps(op, left, right));
      return handle(left, right, ast, evaluator);
    };
  } else if (op === 'call' || op === 'rcall') {
    const [name] = args as readonly [string];
    node.handle = (given, second, third) => {
      const values = given as readonly unknown[];
      const [text, source] = values;
      if (name === 'matches' && typeof text === 'string' && typeof source === 'string') {
        return patternOf(source).test(text);
      }
      if (hasBudget()) spend(STEPS_PER_CALL + callSteps(name, values));
      return handle(given, second, third);
    };
  }
}

function operatorSteps(op: string, left: unknown, right: unknown): number {
  if (left === null || right === null || (op === 'in' && right instanceof Map)) return 1;
  return weigh(left) + weigh(right);
}

function callSteps(name: string, values: readonly unknown[]): number {
  if (UNWEIGHED.has(name) || (name === 'size' && typeof values[0] !== 'string')) return 0;
  const [largest = 0, second = 0] = values.map(weigh).sort((a, b) => b - a);
  if (LINEAR.has(name)) return largest * 2;
  // The library parses durations with a pattern that backtracks.
  if (name === 'duration') return largest ** 3 * CHARACTERS_PER_STEP;
  // Searches, replacements and sets take the product; parsers of one string, its square.
  return largest * (values.length === 1 ? largest : second + CHARACTERS_PER_STEP);
}

/** The steps of reading a whole value. A list may hold one large value many times. */
export function weigh(value: unknown): number {
  if (typeof value === 'string' || value instanceof Uint8Array) {
    return 1 + value.length / CHARACTERS_PER_STEP;
  }
  if (typeof value !== 'object' || value === null) return 1;
  let steps = 1;
  for (const member of membersOf(value)) {
    spend(STEPS_PER_VALUE);
    steps += weigh(member);
  }
  return steps;
}

function membersOf(value: object): Iterable<unknown> {
  if (Array.isArray(value) || value instanceof Map) return value;
  return value.constructor === Object ? Object.values(value) : [unwrapOptional(value)];
}
