/** Runs a task on the event loop if it is short, and in the worker thread if not. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { threadCpuMs } from '../../lib/event-loop/loop-meter.ts';
import { withinBudget } from '../../lib/event-loop/work-budget.ts';
import { isPreinstalling } from '../../resources/apiextensions/preinstalled.ts';
import type { FieldError } from '../../resources/types.ts';
import { isBulky } from '../objects/bulk.ts';
import type { Target, UserInfo } from '../types.ts';
import { COMPILERS, type CompilerName, runValidator, type Task, type Validation } from './tasks.ts';
import { evaluationThread } from './thread.ts';

type Compiler<N extends CompilerName> = (typeof COMPILERS)[N];
type Program<N extends CompilerName> = ReturnType<Compiler<N>>;

/** Processor time of one attempt, and of all attempts before the event loop gets a turn. */
const ATTEMPT_MS = 10;
/**
 * Attempts on the event loop before a task goes to the worker. There are several, because one-time
 * delays (loading libraries, compiling, garbage collection) should not start a thread.
 */
const ATTEMPTS_MAX = 4;
/** Built-in kinds whose validation compiles CEL or patterns. */
const COMPILING_GROUPS = [
  'apiextensions.k8s.io',
  'admissionregistration.k8s.io',
  'resource.k8s.io',
];

const programs = new WeakMap<object, Partial<Record<CompilerName, (facts: never) => unknown>>>();
/** CPU time of all attempts since the last yield. All requests share it, like the event loop. */
let spentMs = 0;
let pause: Promise<void> | undefined;

/** The errors that a validator of the target finds. Rejects as `EvaluationThread.run` does. */
export function findErrors(
  user: UserInfo,
  { kind, served }: Target,
  validation: Validation,
): readonly FieldError[] | Promise<readonly FieldError[]> {
  const work = () => runValidator(served?.validators ?? kind, validation);
  const { custom, plural } = kind;
  const inThread = () => {
    const { group, version } = served ?? kind;
    const task: Task =
      custom === undefined
        ? { do: 'built-in', resource: { group, version, plural }, validation }
        : { do: 'custom', source: custom.origin(), validation };
    return evaluationThread.run<readonly FieldError[]>(user.name, task);
  };
  if (custom === undefined && !COMPILING_GROUPS.includes(kind.group)) {
    return isBulky(validation.object) ? inThread() : work();
  }
  if (isPreinstalling(user, validation.object)) return [];
  return attempt(work, inThread);
}

/**
 * Evaluates the CEL of a policy or webhook, compiled once for each `source`. Rejects as
 * `EvaluationThread.run` does.
 */
export function evaluateExpressions<N extends CompilerName>(
  user: UserInfo,
  { compiler, source }: { readonly compiler: N; readonly source: Parameters<Compiler<N>>[0] },
  facts: Parameters<Program<N>>[0],
): Promise<ReturnType<Program<N>>> {
  const compiled = programs.get(source) ?? {};
  programs.set(source, compiled);
  const program = compiled[compiler] ?? COMPILERS[compiler](source as never);
  compiled[compiler] = program;
  const evaluate = () =>
    attempt(
      () => program(facts as never) as ReturnType<Program<N>>,
      () => evaluationThread.run(user.name, { do: 'expressions', compiler, source, facts }),
    );
  return facts.ask?.settle?.(evaluate) ?? evaluate();
}

/** The result of `work` if it is short, and otherwise that of `inThread`, which does the same. */
export async function attempt<T>(work: () => T, inThread: () => Promise<T>): Promise<T> {
  for (let count = 0; count < ATTEMPTS_MAX; count += 1) {
    while (spentMs >= ATTEMPT_MS) await yieldLoop();
    // Not the wall clock: a busy machine is no reason to start a thread.
    const startMs = threadCpuMs();
    const result = withinBudget(work, () => threadCpuMs() - startMs >= ATTEMPT_MS);
    spentMs += threadCpuMs() - startMs;
    if (result.kind === 'done') return result.value;
    if (result.kind === 'too-large') break;
  }
  // Encoding the task takes time as well.
  await yieldLoop();
  return inThread();
}

function yieldLoop(): Promise<void> {
  pause ??= nextTurn().then(() => {
    pause = undefined;
    spentMs = 0;
  });
  return pause;
}
