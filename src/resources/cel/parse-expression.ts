/**
 * Parses and checks CEL. `has()` takes any path that ends in a field: the library's check accepts
 * only names, where the language allows an index, a key or a call before the field.
 */
import { spend } from '../../lib/work-budget.ts';
import {
  type CelCheck,
  type CelEnvironment,
  type CelNode,
  type CelProgram,
  isNode,
} from './language.ts';

interface Checker {
  check(node: CelNode, scope: unknown): unknown;
  createError(code: string, message: string, node: CelNode): Error;
  getType(name: string): unknown;
}

/** The library's expansion of `has()`; `macroHasProps` is the path, from its last field to its root. */
type HasMacro = {
  readonly args: readonly CelNode[];
  macroHasProps?: readonly CelNode[];
  typeCheck: (checker: Checker, macro: HasMacro, scope: unknown) => unknown;
};

/** Of parsing and checking; an environment is often cloned for it. */
const STEPS_PER_EXPRESSION = 1_000;
const STEPS_PER_CHARACTER = 40;

/** The unchecked program of an expression. Throws the library's syntax errors. */
export function parseExpression(environment: CelEnvironment, expression: string): CelProgram {
  spend(STEPS_PER_EXPRESSION + expression.length * STEPS_PER_CHARACTER);
  const program = environment.parse(expression);
  if (/\bhas\s*\(/.test(expression)) allowPaths(program.ast);
  return program;
}

/** The syntax or type error of an expression, or the type of its result. */
export function checkExpression(environment: CelEnvironment, expression: string): CelCheck {
  // Outside of `try`, so that the caller's loop over expressions ends with the budget.
  spend(1);
  try {
    return parseExpression(environment, expression).check();
  } catch (error) {
    return { valid: false, error: error as Error };
  }
}

function allowPaths(ast: unknown): void {
  if (Array.isArray(ast)) ast.forEach(allowPaths);
  if (!isNode(ast)) return;
  allowPaths(ast.args);
  const { macro, alternate } = ast.meta;
  allowPaths(alternate);
  const isHas = ast.op === 'call' && Array.isArray(ast.args) && ast.args[0] === 'has';
  if (isHas && macro !== undefined) (macro as unknown as HasMacro).typeCheck = typeCheck;
}

function typeCheck(checker: Checker, macro: HasMacro, scope: unknown): unknown {
  const [whole] = macro.args as readonly [CelNode];
  if (whole.op !== '.') {
    throw checker.createError('invalid_macro_argument', 'has() invalid argument', whole);
  }
  const path: CelNode[] = [];
  let node = whole;
  while (node.op === '.' || node.op === '.?') {
    path.push(node);
    [node] = node.args as readonly [CelNode];
  }
  checker.check(node, scope);
  macro.macroHasProps = [...path, node];
  return checker.getType('bool');
}
