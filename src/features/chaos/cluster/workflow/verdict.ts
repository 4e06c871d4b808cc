/** The verdict on a Workflow, whose condition `Accomplished` only says that it has ended. Pure. */

import { isPodFaultKind } from '../../kinds/kinds.ts';
import type { RunVerdict } from '../../kinds/status.ts';
import type { Step, Template } from '../../kinds/workflow.ts';

export type Abort = { readonly reason: string; readonly message: string };

type EndedStep = Step & { readonly source: Template };

/**
 * The outcome is Failed if a step failed, else Aborted after an abort, else Inconclusive if a step
 * proves nothing.
 */
export function verdictOfWorkflow(
  steps: readonly EndedStep[],
  abort: Abort | undefined,
): RunVerdict {
  const first = (find: (step: EndedStep) => string | undefined) => {
    const step = steps.find(find);
    return step && `Step ${step.template}: ${find(step)}`;
  };
  const failure = first(failureOf);
  if (failure) return { outcome: 'Failed', reason: 'StepFailed', message: failure };
  if (abort)
    return {
      outcome: 'Aborted',
      reason: abort.reason,
      message: `It was aborted: ${abort.message}.`,
    };
  const doubt = first(doubtOfStep);
  if (doubt) return { outcome: 'Inconclusive', reason: 'StepInconclusive', message: doubt };
  const types = steps.map(({ source }) => source.templateType);
  if (!types.some((type) => isPodFaultKind(type) || type === 'Schedule')) {
    return { outcome: 'Inconclusive', reason: 'NoFault', message: 'No step has run a fault.' };
  }
  if (types.includes('StatusCheck')) {
    const message = 'Every step was carried out, and every StatusCheck has passed.';
    return { outcome: 'Passed', reason: 'ChecksPassed', message };
  }
  const message = 'Every step was carried out. No StatusCheck has watched the application.';
  return { outcome: 'Completed', reason: 'CarriedOut', message };
}

/** A Task's non-zero exit code is not a failure if a branch with an expression was taken. */
function failureOf({ source, phase, inconclusive, message, exitCode, branches }: EndedStep) {
  if (source.templateType === 'StatusCheck' && phase === 'Failed' && !inconclusive)
    return `${message}.`;
  const isHandled = source.conditionalBranches?.some(
    ({ expression, target }) => expression && branches?.includes(target),
  );
  return exitCode && !isHandled ? `Its container ended with exit code ${exitCode}.` : undefined;
}

/**
 * A leader of release 0.4 did not set `inconclusive` on steps, so their `effect` is checked too.
 */
function doubtOfStep({ source, inconclusive, effect }: EndedStep): string | undefined {
  const isUnproven = isPodFaultKind(source.templateType) && effect !== 'Proven';
  return inconclusive ?? (isUnproven ? 'The fault had no effect.' : undefined);
}
