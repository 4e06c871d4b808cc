/**
 * Run-time cost of CEL rules. Only loops can make a rule expensive, so each iteration is counted,
 * with the lower bound of upstream's cost: a rule that is stopped here is stopped upstream as well.
 */
import { maySpend } from '../../lib/work-budget.ts';
import { type CelNode, type CelProgram, type Evaluate, isNode } from './language.ts';
import { hookOperation } from './operations.ts';

/** Cost limit of one evaluation: upstream's limit, about a tenth of a second. */
const CALL_COST_MAX = 1_000_000;

/**
 * By the macro's name, the cost of an iteration besides its body, and the value that ends the loop
 * early; without one, an error ends it.
 */
const LOOPS: Readonly<Record<string, { readonly turn: number; readonly end?: boolean }>> = {
  all: { turn: 3, end: false },
  exists: { turn: 4, end: true },
  exists_one: { turn: 2 },
  existsOne: { turn: 2 },
  filter: { turn: 2 },
  map: { turn: 12 },
  transformList: { turn: 2 },
  transformMap: { turn: 2 },
  transformMapEntry: { turn: 2 },
};

/** For the budget on the event loop. An iteration that throws takes as long as this. */
const STEPS_PER_ITERATION = 100;
const CHARACTERS_PER_COST = 10;
const THROUGH_TEXT: ReadonlySet<string> = new Set(
  'contains matches find findAll lowerAscii upperAscii substring trim replace split format'.split(
    ' ',
  ),
);

/** Remaining budget of the running evaluation; there is one at a time. */
let left = 0;

export type Metered = {
  readonly cost: number;
  /** False if the evaluation was stopped; its value is then meaningless. */
  readonly isComplete: boolean;
  readonly value?: unknown;
  readonly error?: unknown;
};

/** Instruments a checked program to count its cost, and returns it. Run it with `metered`. */
export function instrument(program: CelProgram): CelProgram {
  visit(program.ast);
  return program;
}

/** Runs an instrumented program. */
export function metered(run: () => unknown): Metered {
  left = CALL_COST_MAX;
  const cost = () => CALL_COST_MAX - left;
  try {
    const value = run();
    return { cost: cost(), isComplete: left >= 0, value };
  } catch (error) {
    return { cost: cost(), isComplete: left >= 0, error };
  }
}

function visit(ast: unknown): void {
  if (Array.isArray(ast)) ast.forEach(visit);
  if (!isNode(ast)) return;
  visit(ast.args);
  hookOperation(ast);
  meterScan(ast);
  meterLoop(ast);
}

function meterLoop(ast: CelNode): void {
  const [name, range, given] =
    ast.op === 'rcall' ? (ast.args as [string, unknown, CelNode[]]) : [''];
  const loop = LOOPS[name];
  const body = given?.[isFiltered(name, given) ? given.length - 2 : given.length - 1];
  if (loop === undefined || body === undefined || (given?.length ?? 0) < 2) return;
  // Keys and pairs are copied before the first iteration, however early the loop ends.
  intercept(range as CelNode, (evaluate) => {
    return function copy(this: unknown, ...args) {
      const value = evaluate.apply(this, args);
      const size = Array.isArray(value) ? value.length : value instanceof Map ? value.size : 0;
      return maySpend(size) ? value : [];
    };
  });
  const cost = loop.turn + minimumCost(body);
  intercept(body, (evaluate) => {
    return function turn(this: unknown, ...args) {
      left -= cost;
      if (left >= 0 && maySpend(STEPS_PER_ITERATION)) return evaluate.apply(this, args);
      if (loop.end === undefined) throw new Error('actual cost limit exceeded');
      return loop.end;
    };
  });
}

/** With a filter, that runs in each iteration, and the last argument only in some. */
function isFiltered(name: string, given: readonly CelNode[]): boolean {
  return given.length === (name === 'map' ? 3 : 4);
}

/**
 * Counts operations that scan a whole string or list, as they may run in each iteration of a loop.
 */
function meterScan({ op, args }: CelNode): void {
  if (op !== 'rcall' && op !== 'in') return;
  // Calls have a name, a receiver and arguments; `in` has the list second.
  const [name, whole, given] = args as readonly [unknown, unknown, readonly CelNode[] | undefined];
  if (!isNode(whole) || (op === 'rcall' && !THROUGH_TEXT.has(String(name)))) return;
  // Searching for an empty string is free.
  if (given?.[0]?.op === 'value' && given[0].args === '') return;
  intercept(whole, (evaluate) => {
    return function through(this: unknown, ...given) {
      const value = evaluate.apply(this, given);
      if (typeof value === 'string') left -= Math.ceil(value.length / CHARACTERS_PER_COST);
      else if (op === 'in' && Array.isArray(value)) left -= value.length;
      // Loops end by themselves when the budget is exhausted; this ends other operations.
      if (left < 0) throw new Error('actual cost limit exceeded');
      return value;
    };
  });
}

/** Wraps the evaluation of a node: macros have an evaluator of their own, or an expansion. */
function intercept(node: CelNode, wrap: (evaluate: Evaluate) => Evaluate): void {
  const { alternate, macro } = node.meta;
  if (alternate !== undefined) intercept(alternate, wrap);
  else if (macro !== undefined) macro.evaluate = wrap(macro.evaluate);
  else node.setMeta('evaluate', wrap(node.meta.evaluate));
}

/** The lower bound of an expression's cost. */
function minimumCost(ast: unknown): number {
  if (!isNode(ast)) return 0;
  const args = (Array.isArray(ast.args) ? ast.args : [ast.args]) as readonly unknown[];
  switch (ast.op) {
    case 'value':
      return 0;
    case 'id':
      return 1;
    case '&&':
    case '||':
      return Math.min(...args.map(minimumCost));
    case '?:':
      return minimumCost(args[0]) + Math.min(minimumCost(args[1]), minimumCost(args[2]));
    case 'call':
    case 'rcall':
      return 0;
    default:
      return args.reduce((sum: number, one) => sum + minimumCost(one), 1);
  }
}
