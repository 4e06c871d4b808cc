/** The CEL of the authentication and authorization files. */

import { threadCpuMs } from '../../../lib/event-loop/loop-meter.ts';
import { withinBudget } from '../../../lib/event-loop/work-budget.ts';
import { analyze, compile } from '../../../resources/cel/program.ts';
import { BOOL, namedType, STRING, type Type } from '../../../resources/cel/types.ts';
import type { Value } from '../../../resources/cel/values.ts';
import { refuseField } from './config-file.ts';

/** Throws an Error that names the field and the cause, and quotes no value. */
export type Expression = (variables: Readonly<Record<string, Value>>) => Value;

type Declared = Readonly<Record<string, Type>>;

export const STRINGS_TYPE = namedType('list', STRING);
export const EXTRA_TYPE = namedType('map', STRING, STRINGS_TYPE);

/** Processor time for the expressions of one token or one question; most need microseconds. */
const TIME_MS_MAX = 50;

/** Compiles the expression at `field`. Throws if it is invalid, or not of the type `wanted`. */
export function compileExpression(
  field: string,
  source: string,
  { variables, wanted }: { readonly variables: Declared; readonly wanted?: Type },
): Expression {
  const analysis = analyze(source, { variables });
  if (analysis.issues !== undefined) refuseField(field, `compilation failed: ${analysis.issues}`);
  if (analysis.constantError !== undefined) refuseField(field, analysis.constantError);
  if (wanted !== undefined && analysis.type.name !== wanted.name) {
    refuseField(field, `must evaluate to ${wanted.name}; compare the value, as in "x == true"`);
  }
  const program = compile(source, { variables });
  return (values) => {
    const { value, error } = program.run(new Map(Object.entries(values)));
    if (error !== undefined)
      throw new Error(`${field} cannot be evaluated: ${causeOf(error, source)}`);
    return value;
  };
}

/**
 * CEL's error message without its details, because they may quote a token's claims. The details are
 * kept if the expression's source contains them anyway.
 */
function causeOf(message: string, source: string): string {
  const [kind = ''] = message.split(/:| ?"|(?<=time zone) /, 1);
  const details = message.slice(kind.length).replace(/^:? /, '');
  // The details of a missing overload are types.
  return kind === 'no such overload' || source.includes(details) ? message : kind;
}

/** Like `compileExpression`, for an expression that must evaluate to a boolean. */
export const compileCondition = (field: string, source: string, variables: Declared): Expression =>
  compileExpression(field, source, { variables, wanted: BOOL });

/** Runs evaluations on data whose size a user chooses. Throws if they would hold the event loop. */
export function withinTime<T>(evaluate: () => T): T {
  const startMs = threadCpuMs();
  const result = withinBudget(evaluate, () => threadCpuMs() - startMs >= TIME_MS_MAX);
  if (result.kind !== 'done') throw new Error(`its expressions take more than ${TIME_MS_MAX} ms`);
  return result.value;
}
