/** The Task of a Workflow: a container that runs once, and branches that depend on its result. */

import type * as v from 'valibot';
import type { Infer } from '../../../lib/schema.ts';
import type { Environment, Value } from '../../../resources/cel/program.ts';
import { analyze, BOOL, compile, INT, STRING } from '../../../resources/cel/program.ts';
import { checkStructure } from '../../../resources/common/decode.ts';
import { invalid, invalidWithoutValue, tooLong } from '../../../resources/common/field-errors.ts';
import { podKind } from '../../../resources/core/pod/pod.ts';
import type { Pod } from '../../../resources/generated/kinds.ts';
import type { FieldError } from '../../../resources/types.ts';
import type { BRANCH, TASK } from './schemas/orchestration.ts';

export type Task = Readonly<v.InferOutput<typeof TASK>>;
export type ConditionalBranch = Infer<typeof BRANCH>;

/** `stdout` is the container's log, trimmed. */
export type TaskResult = { readonly exitCode: number; readonly stdout: string };

/** The maximum length of the log that branch expressions see as `stdout`. */
export const STDOUT_BYTES_MAX = 4096;

const EXPRESSION_BYTES_MAX = 512;
/**
 * The maximum estimated CEL cost of one expression. It is low enough that all branches of a
 * Workflow can be evaluated on the event loop.
 */
const COST_MAX = 20_000;
const VARIABLES = { exitCode: INT, stdout: { ...STRING, sizeMax: STDOUT_BYTES_MAX } };
const ENVIRONMENT: Environment = { variables: VARIABLES };

/** Builds the task's pod. The pod is a deep copy, so changing it does not affect `task`. */
export function podOf(task: Task, metadata: Pod['metadata']): Pod {
  const { container, volumes, labels } = structuredClone(task);
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { ...metadata, labels: { ...labels, ...metadata.labels } },
    spec: {
      restartPolicy: 'Never',
      containers: [container],
      ...(volumes && { volumes: [...volumes] }),
    },
  };
}

/** Validates the task as its pod will be validated. */
export function validateTask(task: Task, field: string): FieldError[] {
  const pod = podOf(task, { name: 'task', namespace: 'default' });
  const inTask = (path: string) =>
    path
      .replace(/spec\.containers(\[0\])?/, `${field}.container`)
      .replace(/^(spec|metadata)\.(?=volumes|labels)/, `${field}.`);
  const problems = checkStructure(pod, podKind.schema);
  if (problems.length > 0) {
    return problems.map(({ kind, path, message }) =>
      invalidWithoutValue(inTask(path), kind === 'unknown' ? 'a pod has no such field' : message),
    );
  }
  podKind.defaults?.(pod);
  return podKind.validate(pod).map((error) => ({ ...error, field: inTask(error.field) }));
}

/** Validates the expression of a branch. */
export function validateExpression(expression: string | undefined, field: string): FieldError[] {
  if (!expression) return [];
  if (expression.length > EXPRESSION_BYTES_MAX) return [tooLong(field, EXPRESSION_BYTES_MAX)];
  const problem = problemOf(expression);
  const wanted = 'must be a condition in CEL, such as exitCode == 0 && stdout.contains("ok")';
  return problem === undefined ? [] : [invalid(field, expression, `${wanted}: ${problem}`)];
}

/** True if one of the expressions needs the log. */
export function readsStdout(branches: readonly ConditionalBranch[] = []): boolean {
  return branches.some(({ expression }) => expression?.includes('stdout'));
}

/**
 * Returns the target templates of the branches that are taken. As in Chaos Mesh, a branch is not
 * taken if its expression fails to evaluate.
 */
export function targetsAfter(branches: readonly ConditionalBranch[], result: TaskResult): string[] {
  const variables = new Map<string, Value>([
    ['exitCode', BigInt(result.exitCode)],
    ['stdout', result.stdout],
  ]);
  return branches
    .filter(
      ({ expression }) =>
        !expression || compile(expression, ENVIRONMENT).run(variables).value === true,
    )
    .map(({ target }) => target);
}

function problemOf(expression: string): string | undefined {
  const found = analyze(expression, ENVIRONMENT);
  if (found.issues !== undefined) return found.issues;
  if (found.type.name !== BOOL.name) return `its type is ${found.type.name}`;
  if (found.constantError !== undefined) return found.constantError;
  return found.estimate(VARIABLES.stdout) > COST_MAX ? 'it is too complex' : undefined;
}
