/** Workflow: a tree of templates that run experiments, checks and tasks in series or in parallel. */

import type { Infer } from '../../../lib/schema.ts';
import {
  duplicate,
  forbidden,
  invalid,
  notSupported,
  required,
  tooMany,
} from '../../../resources/common/field-errors.ts';
import { validateDnsSubdomain } from '../../../resources/common/values-validation.ts';
import type { FieldError } from '../../../resources/types.ts';
import { validateDuration } from './duration.ts';
import { EMBEDDING_FIELDS, embeddedIn, specIn, validateEmbedding } from './embedding.ts';
import type { Counters } from './injection.ts';
import { isPodFaultKind, POD_FAULT_KINDS } from './kinds.ts';
import type { Access, SpecRules } from './rules.ts';
import type { TEMPLATE } from './schemas/orchestration.ts';
import type { Experiment, RunVerdict } from './status.ts';
import { readsStdout, type Task, validateExpression, validateTask } from './task.ts';

/** With the value `true`, this annotation aborts the Workflow. */
export const ABORT_WORKFLOW_ANNOTATION = 'workflow.chaos-mesh.org/abort';
/** The reason with which a Workflow is aborted when the object of a step was paused or stopped. */
export const STOPPED_REASON = 'ExperimentStopped';
/**
 * The status lists every step, so their number is limited. A Workflow that needs more is aborted.
 */
export const STEPS_MAX = 500;

/** The types of template whose step creates an object of that kind. */
export const STEP_KINDS = [...POD_FAULT_KINDS, 'Schedule', 'StatusCheck'] as const;

const TEMPLATE_TYPES = ['Serial', 'Parallel', 'Suspend', 'Task', ...STEP_KINDS] as const;
const BRANCHES_MAX = 100;

export type StepKind = (typeof STEP_KINDS)[number];
export type TemplateType = (typeof TEMPLATE_TYPES)[number];

export type Template = Omit<Infer<typeof TEMPLATE>, 'task'> & {
  readonly templateType: TemplateType;
  readonly task?: Task;
};

export type WorkflowSpec = { readonly entry: string; readonly templates: readonly Template[] };

/** One run of a template. */
export type Step = {
  readonly template: string;
  /** The index in `steps` of the step that started it. */
  readonly parent?: number;
  readonly phase: 'Running' | 'Accomplished' | 'DeadlineExceeded' | 'Failed' | 'Aborted';
  /** RFC 3339, with milliseconds. */
  readonly startTime: string;
  readonly endTime?: string;
  /**
   * The name of the step's experiment, Schedule, StatusCheck or pod. It is set once the controller
   * has seen that object.
   */
  readonly object?: string;
  /** For a Task that has ended: its exit code, and in `branches` the templates that run next. */
  readonly exitCode?: number;
  readonly branches?: readonly string[];
  /** For an experiment: its `status.effect` and counters when the step ended. */
  readonly effect?: string;
  readonly counters?: Counters;
  readonly message?: string;
  /** Set on an ended step that did not do or prove all that its template asks for, and says why. */
  readonly inconclusive?: string;
};

export type WorkflowCondition = {
  readonly type: 'Scheduled' | 'Accomplished' | 'Aborted';
  readonly status: 'True' | 'False';
  readonly reason: string;
  readonly message?: string;
};

export type WorkflowStatus = {
  readonly startTime?: string;
  readonly endTime?: string;
  readonly conditions?: readonly WorkflowCondition[];
  /** In the order of their start. */
  readonly steps?: readonly Step[];
  /** Set once the Workflow has ended. Chaos Mesh has no such field. */
  readonly verdict?: RunVerdict;
};

export type Workflow = Experiment<WorkflowSpec, WorkflowStatus>;

/** The types of template that may have each field. */
const FIELD_TYPES: Readonly<Record<string, readonly TemplateType[]>> = {
  children: ['Serial', 'Parallel'],
  task: ['Task'],
  conditionalBranches: ['Task'],
  abortWithStatusCheck: ['StatusCheck'],
};

export const workflowRules: SpecRules<WorkflowSpec> = {
  validate({ entry, templates }, field) {
    const at = `${field}.templates`;
    if (templates.length > STEPS_MAX) return [tooMany(at, templates.length, STEPS_MAX)];
    const branches = templates.flatMap((one) => one.conditionalBranches ?? []).length;
    if (branches > BRANCHES_MAX) {
      return [forbidden(at, `may have at most ${BRANCHES_MAX} conditionalBranches in all`)];
    }
    const byName = new Map(templates.map((template) => [template.name, template]));
    const looping = findLoop(byName);
    return [
      ...validateReference(entry, byName, `${field}.entry`),
      ...templates.flatMap((template, index) =>
        validateTemplate(template, byName, `${at}[${index}]`),
      ),
      ...(looping === undefined
        ? []
        : [
            invalid(
              at,
              looping,
              'this template is among its own children: repeat it with a Schedule',
            ),
          ]),
    ];
  },
  embedded: ({ templates }, field) =>
    templates.flatMap((template, index) =>
      isStepKind(template.templateType) && !schedulesNoExperiment(template)
        ? embeddedIn(template, template.templateType, `${field}.templates[${index}]`)
        : [],
    ),
  needs: ({ templates }, field, namespace) =>
    templates.flatMap(({ task, conditionalBranches }, index): Access[] => {
      if (task === undefined) return [];
      const place = { field: `${field}.templates[${index}].task`, group: '', namespace };
      const run = { ...place, verb: 'create', resource: 'pods', why: 'a Task runs a pod' };
      const read = { ...place, verb: 'get', resource: 'pods/log', why: 'a branch reads stdout' };
      return readsStdout(conditionalBranches) ? [run, read] : [run];
    }),
};

export function isStepKind(type: string): type is StepKind {
  return (STEP_KINDS as readonly string[]).includes(type);
}

type Templates = ReadonlyMap<string, Template>;

function validateTemplate(template: Template, byName: Templates, field: string): FieldError[] {
  const {
    name,
    templateType: type,
    deadline,
    children = [],
    task,
    conditionalBranches = [],
  } = template;
  if (!TEMPLATE_TYPES.includes(type))
    return [notSupported(`${field}.templateType`, type, TEMPLATE_TYPES)];
  const errors = [
    ...validateDnsSubdomain(name, `${field}.name`),
    ...(byName.get(name) === template ? [] : [duplicate(`${field}.name`, name)]),
    ...validateDuration(deadline, `${field}.deadline`),
    ...validateEmbedding(template, { type, kinds: STEP_KINDS }, field),
    ...children.flatMap((child, at) =>
      validateReference(child, byName, `${field}.children[${at}]`),
    ),
    ...conditionalBranches.flatMap(({ target, expression }, at) => [
      ...validateReference(target, byName, `${field}.conditionalBranches[${at}].target`),
      ...validateExpression(expression, `${field}.conditionalBranches[${at}].expression`),
    ]),
    ...(task === undefined ? [] : validateTask(task, `${field}.task`)),
  ];
  for (const [key, types] of Object.entries(FIELD_TYPES)) {
    const value = template[key as keyof Template];
    // Tools that generate Workflows write empty lists and `false` into every template. Allow them.
    if (types.includes(type) || !value || (Array.isArray(value) && value.length === 0)) continue;
    errors.push(forbidden(`${field}.${key}`, `only for templateType ${types.join(' or ')}`));
  }
  if (type === 'Task' && task === undefined) errors.push(required(`${field}.task`));
  if (type === 'Suspend' && deadline === undefined) {
    errors.push(required(`${field}.deadline`, 'it says how long to wait'));
  }
  if (isPodFaultKind(type) && specIn(template, type)?.['duration'] !== undefined) {
    errors.push(
      forbidden(`${field}.${EMBEDDING_FIELDS[type]}.duration`, "use the template's deadline"),
    );
  }
  if (schedulesNoExperiment(template)) {
    errors.push(
      notSupported(`${field}.schedule.type`, template.schedule?.['type'], POD_FAULT_KINDS),
    );
  }
  return errors;
}

function schedulesNoExperiment({ schedule }: Template): boolean {
  return schedule?.['type'] === 'Workflow' || schedule?.['type'] === 'GameDay';
}

function validateReference(name: string, byName: Templates, field: string): FieldError[] {
  return byName.has(name) ? [] : [invalid(field, name, 'no template has this name')];
}

/**
 * Finds a template that contains itself through `children`. A loop through `conditionalBranches` is
 * allowed, because the condition can end it.
 */
function findLoop(byName: Templates): string | undefined {
  const states = new Map<string, 'open' | 'done'>();
  const visit = (name: string): string | undefined => {
    if (states.has(name)) return states.get(name) === 'open' ? name : undefined;
    states.set(name, 'open');
    const found = firstIn(byName.get(name)?.children ?? []);
    states.set(name, 'done');
    return found;
  };
  const firstIn = (names: Iterable<string>) =>
    Iterator.from(names)
      .map(visit)
      .find((found) => found !== undefined);
  return firstIn(byName.keys());
}
