/** The verdict on a Workflow whose steps run in series, within a deadline of 20 s. */

import t from 'tap';
import {
  decideWorkflow,
  type Observation,
} from '../../../../../src/features/chaos/cluster/workflow/decide-workflow.ts';
import {
  observationOf,
  stepObjectsOf,
} from '../../../../../src/features/chaos/cluster/workflow/step-objects.ts';
import type { Loose } from '../../../../api/verbs/harness.ts';

/** A template, and what is seen of its object. */
type Played = { readonly template: object; readonly seen?: Observation };

function played(template: Loose, status: object | undefined): Played {
  const object: Loose = { metadata: { name: 'x' }, spec: template.statusCheck, status };
  return { template: { deadline: '2s', ...template }, seen: observationOf(template, object) };
}

const fault = (more: object = {}) =>
  played(
    { templateType: 'PodChaos' },
    { phase: 'Finished', effect: 'Proven', targets: { selected: 2 }, ...more },
  );
const schedule = (status: object) => played({ templateType: 'Schedule' }, status);
const wait = { template: { templateType: 'Suspend', deadline: '1m' } };

function check(outcomes: readonly string[], more: object = {}): Played {
  const statusCheck = { mode: 'Continuous', failureThreshold: 2, successThreshold: 1 };
  const status = outcomes.join().endsWith('Failure,Failure') ? 'True' : 'False';
  const conditions = [{ type: 'FailureThresholdExceed', status }];
  const records = outcomes.map((outcome) => ({ outcome }));
  return played({ templateType: 'StatusCheck', statusCheck, ...more }, { records, conditions });
}

function task(exitCode: number | undefined, ...conditionalBranches: object[]): Played {
  const end =
    exitCode !== undefined && ({ state: 'finished', result: { exitCode, stdout: '' } } as const);
  return {
    template: { templateType: 'Task', conditionalBranches },
    seen: { state: 'running', name: 'x', ...end },
  };
}

function verdictOf(steps: readonly Played[]): string {
  const children = steps.map((_, index) => String(index));
  const templates = [
    { name: 'main', templateType: 'Serial', deadline: '20s', children },
    ...steps.map(({ template }, index) => ({ ...template, name: String(index) })),
  ];
  const workflow: Loose = { metadata: { name: 'day' }, spec: { entry: 'main', templates } };
  for (let nowMs = Date.parse('2030-01-01'); !workflow.status?.endTime; nowMs += 1000) {
    const observed = stepObjectsOf(workflow).map(
      ({ index, step }) =>
        [index, steps[Number(step.template)]?.seen ?? { state: 'missing' }] as const,
    );
    workflow.status = decideWorkflow(workflow, new Map(observed), nowMs).status;
  }
  return `${workflow.status.verdict.outcome}: ${workflow.status.verdict.message}`;
}

t.test('workflow: it passes only if every step was carried out and checked', async (t) => {
  const good = check(['Success']);
  const spared = { conditions: [{ type: 'Selected', reason: 'DisruptionBudget' }] };
  const verdict = { outcome: 'Completed' };
  for (const [steps, expected] of [
    [[fault(), schedule({ verdict }), task(0), good, wait], /^Passed/],
    [[fault()], /^Completed/],
    [[fault({ effect: 'NoEffect' }), good], /^Inconclusive: Step 0: .* not proven/],
    [[fault({ effect: 'NoEffect', targets: {} }), good], /^Inconclusive: .* not carried out/],
    [[fault({ phase: 'Injecting' }), good], /^Inconclusive: .* not carried out/],
    [[fault(spared), good], /^Inconclusive: .* not carried out/],
    [[fault(), check([])], /^Inconclusive: Step 1: No node has reported/],
    [[fault(), check(['Failure'])], /^Inconclusive: .* last execution failed/],
    [[good, wait, fault()], /^Inconclusive: .* before its step 2 had started/],
    [[good, schedule({})], /^Inconclusive: .* None of its runs/],
    [[good, schedule({ verdict, inconclusive: 'No pod.' })], /^Inconclusive: Step 1: No pod/],
    [[good, task(undefined)], /^Inconclusive: .* without a result/],
    [[good, task(3, { target: '0' })], /^Failed: .* exit code 3/],
    [[good, fault(), task(3, { target: '0', expression: 'exitCode == 3' })], /^Passed/],
    [[good, task(0)], /^Inconclusive: No step has run a fault/],
    [[fault(spared), check(['Failure', 'Failure'])], /^Failed: Step 1/],
    [[check(['Failure', 'Failure'], { abortWithStatusCheck: false }), good], /^Failed: Step 0/],
    [[good, schedule({ stopped: 'x-1' })], /^Aborted/],
  ] as const)
    t.match(verdictOf(steps), expected);
});
