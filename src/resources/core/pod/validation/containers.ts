/** Validation of containers, init containers and ephemeral containers, with unique names. */

import { repeats } from '../../../common/equality.ts';
import {
  addedRule,
  duplicate,
  forbidden,
  invalid,
  notFound,
  notSupported,
  required,
  tooMany,
} from '../../../common/field-errors.ts';
import { portNameProblems } from '../../../common/names-validation.ts';
import { validateResources } from '../../../common/resources-validation.ts';
import {
  validateChoice,
  validateDnsLabel,
  validatePortNumber,
} from '../../../common/values-validation.ts';
import type {
  Container,
  ContainerPort,
  ContainerRestartRule,
  EphemeralContainer,
  PodSpec,
  Volume,
} from '../../../generated/kinds.ts';
import type { FieldError } from '../../../types.ts';
import { validateEnv, validateEnvFrom } from './env.ts';
import { validateMounts } from './mounts.ts';
import { validateContainerSecurity } from './pod-security.ts';
import { validateLifecycle, validateProbe } from './probes.ts';

const PROTOCOLS: readonly string[] = ['SCTP', 'TCP', 'UDP'];
const PULL_POLICIES: readonly string[] = ['Always', 'IfNotPresent', 'Never'];
const RESIZED: readonly string[] = ['cpu', 'memory'];
const RESIZE_POLICIES: readonly string[] = ['NotRequired', 'RestartContainer'];
const MESSAGE_POLICIES: readonly string[] = ['File', 'FallbackToLogsOnError'];
const INIT_ONLY = 'may not be set for init containers without restartPolicy=Always';
const EPHEMERAL = 'cannot be set for an Ephemeral Container';
/** Fields that ephemeral containers cannot have. */
const NOT_EPHEMERAL = [
  'ports',
  'resources',
  'resizePolicy',
  'restartPolicy',
  'restartPolicyRules',
  'livenessProbe',
  'readinessProbe',
  'startupProbe',
  'lifecycle',
] as const;

/** Facts about the pod that the validation of containers needs. */
export type ContainerScope = {
  readonly spec: PodSpec;
  /** The pod's volumes by name, for `volumeMounts`. */
  readonly volumes: ReadonlyMap<string, Volume>;
  /** True for pods, false for templates, which skip some checks. */
  readonly isPod: boolean;
};

const POLICIES: readonly string[] = ['Always', 'Never', 'OnFailure'];
const ACTIONS: readonly string[] = ['Restart', 'RestartAllContainers'];
const OPERATORS: readonly string[] = ['In', 'NotIn'];
const RULES_MAX = 20;
const EXIT_CODES_MAX = 255;

/** Validates `spec.containers`. */
export function validateContainers(scope: ContainerScope, field: string): FieldError[] {
  const containers = scope.spec.containers ?? [];
  if (containers.length === 0) return [required(field)];
  const errors: FieldError[] = [];
  const names = new Set<string>();
  const hostPorts = new Set<string>();
  containers.forEach((container, index) => {
    const at = `${field}[${index}]`;
    errors.push(...commonErrors(container, scope, at));
    if (names.has(container.name)) errors.push(duplicate(`${at}.name`, container.name));
    names.add(container.name);
    errors.push(...hookErrors(container, scope.spec, at));
    errors.push(...validateContainerRestart(container, at));
    errors.push(...hostPortErrors(container, hostPorts, at));
  });
  return errors;
}

/** Validates `spec.initContainers`. */
export function validateInitContainers(scope: ContainerScope, field: string): FieldError[] {
  const errors: FieldError[] = [];
  const names = new Set((scope.spec.containers ?? []).map(({ name }) => name));
  (scope.spec.initContainers ?? []).forEach((container, index) => {
    const at = `${field}[${index}]`;
    errors.push(...commonErrors(container, scope, at));
    const sidecar = container.restartPolicy === 'Always';
    errors.push(...validateContainerRestart(container, at));
    if (names.has(container.name)) errors.push(duplicate(`${at}.name`, container.name));
    names.add(container.name);
    // Init containers run one after the other, so each may use the same host port.
    errors.push(...hostPortErrors(container, new Set(), at));
    if (sidecar) {
      errors.push(...hookErrors(container, scope.spec, at));
      return;
    }
    for (const name of ['lifecycle', 'livenessProbe', 'readinessProbe', 'startupProbe'] as const) {
      if (container[name] !== undefined) errors.push(forbidden(`${at}.${name}`, INIT_ONLY));
    }
    errors.push(...addedRule(initResizeErrors(container, `${at}.resizePolicy`)));
  });
  return errors;
}

/** An init container that runs to completion cannot be restarted for a resize. */
function initResizeErrors({ resizePolicy = [] }: Container, field: string): FieldError[] {
  const why = "must not be set to 'RestartContainer' for non-sidecar initContainers";
  return resizePolicy.flatMap(({ restartPolicy }, index) =>
    restartPolicy === 'RestartContainer'
      ? [invalid(`${field}[${index}].restartPolicy`, restartPolicy, why)]
      : [],
  );
}

/** Validates `spec.ephemeralContainers`. */
export function validateEphemeralContainers(scope: ContainerScope, field: string): FieldError[] {
  const errors: FieldError[] = [];
  const { spec } = scope;
  const others = [...(spec.containers ?? []), ...(spec.initContainers ?? [])];
  const targets = new Set(others.map(({ name }) => name));
  const names = new Set(targets);
  (spec.ephemeralContainers ?? []).forEach((container, index) => {
    const at = `${field}[${index}]`;
    errors.push(...commonErrors(container, scope, at));
    if (names.has(container.name)) errors.push(duplicate(`${at}.name`, container.name));
    names.add(container.name);
    const target = container.targetContainerName ?? '';
    if (target !== '' && !targets.has(target)) {
      errors.push(notFound(`${at}.targetContainerName`, target));
    }
    for (const name of NOT_EPHEMERAL) {
      if (isGiven(container, name)) errors.push(forbidden(`${at}.${name}`, EPHEMERAL));
    }
    (container.volumeMounts ?? []).forEach((mount, position) => {
      for (const name of ['subPath', 'subPathExpr'] as const) {
        if (!mount[name]) continue;
        errors.push(forbidden(`${at}.volumeMounts[${position}].${name}`, EPHEMERAL));
      }
    });
  });
  return errors;
}

function commonErrors(
  container: Container | EphemeralContainer,
  scope: ContainerScope,
  at: string,
): FieldError[] {
  const errors = validateDnsLabel(container.name, `${at}.name`);
  const image = container.image ?? '';
  if (image === '') errors.push(required(`${at}.image`));
  else if (scope.isPod && image.trim() !== image) {
    errors.push(invalid(`${at}.image`, image, 'must not have leading or trailing whitespace'));
  }
  errors.push(
    ...validateChoice(
      container.terminationMessagePolicy,
      MESSAGE_POLICIES,
      `${at}.terminationMessagePolicy`,
    ),
    ...portErrors(container.ports ?? [], `${at}.ports`),
    ...validateEnv(container.env ?? [], scope.volumes, `${at}.env`),
    ...validateEnvFrom(container.envFrom ?? [], `${at}.envFrom`),
    ...validateMounts(container, scope.volumes, at),
    ...validateChoice(container.imagePullPolicy, PULL_POLICIES, `${at}.imagePullPolicy`),
    ...validateResources(container.resources, `${at}.resources`, {
      podClaims: scope.spec.resourceClaims,
    }),
    ...resizeErrors(container, scope.spec, `${at}.resizePolicy`),
    ...validateContainerSecurity(container, scope.spec, `${at}.securityContext`),
  );
  return errors;
}

function portErrors(ports: readonly ContainerPort[], field: string): FieldError[] {
  const errors: FieldError[] = [];
  const names = new Set<string>();
  ports.forEach((port, index) => {
    const at = `${field}[${index}]`;
    const name = port.name ?? '';
    if (name !== '') {
      const problems = portNameProblems(name);
      errors.push(...problems.map((problem) => invalid(`${at}.name`, name, problem)));
      if (problems.length === 0 && names.has(name)) errors.push(duplicate(`${at}.name`, name));
      names.add(name);
    }
    if (!port.containerPort) errors.push(required(`${at}.containerPort`));
    else errors.push(...validatePortNumber(port.containerPort, `${at}.containerPort`));
    if (port.hostPort) errors.push(...validatePortNumber(port.hostPort, `${at}.hostPort`));
    errors.push(...validateChoice(port.protocol, PROTOCOLS, `${at}.protocol`));
  });
  return errors;
}

/** Validates `resizePolicy`: RestartContainer is forbidden in pods with restartPolicy Never. */
function resizeErrors(
  { resizePolicy: policies = [] }: Pick<Container, 'resizePolicy'>,
  { restartPolicy: ofPod }: PodSpec,
  field: string,
): FieldError[] {
  const isRepeated = repeats(policies.map(({ resourceName }) => resourceName));
  return policies.flatMap(({ resourceName, restartPolicy }, index) => {
    const errors: FieldError[] = [];
    if (isRepeated[index]) {
      errors.push(duplicate(`${field}[${index}]`, resourceName));
    }
    errors.push(...validateChoice(resourceName, RESIZED, field));
    errors.push(...validateChoice(restartPolicy, RESIZE_POLICIES, field));
    if (ofPod === 'Never' && restartPolicy !== 'NotRequired') {
      const why = "must be 'NotRequired' when `restartPolicy` is 'Never'";
      errors.push(invalid(field, restartPolicy, why));
    }
    return errors;
  });
}

function hookErrors(container: Container, spec: PodSpec, at: string): FieldError[] {
  const grace = spec.terminationGracePeriodSeconds;
  return [
    ...validateLifecycle(container.lifecycle, grace, `${at}.lifecycle`),
    ...validateProbe(container.livenessProbe, 'liveness', `${at}.livenessProbe`),
    ...validateProbe(container.readinessProbe, 'readiness', `${at}.readinessProbe`),
    ...validateProbe(container.startupProbe, 'startup', `${at}.startupProbe`),
  ];
}

function hostPortErrors(container: Container, taken: Set<string>, at: string): FieldError[] {
  const errors: FieldError[] = [];
  (container.ports ?? []).forEach((port, index) => {
    if (!port.hostPort) return;
    const key = `${port.protocol}/${port.hostIP ?? ''}/${port.hostPort}`;
    if (taken.has(key)) errors.push(duplicate(`${at}.ports[${index}].hostPort`, key));
    taken.add(key);
  });
  return errors;
}

/**
 * True if the container sets the field. An empty `resources` does not count, because defaulting
 * gives one to every container.
 */
function isGiven(container: EphemeralContainer, name: (typeof NOT_EPHEMERAL)[number]): boolean {
  if (name === 'resources') return Object.keys(container.resources ?? {}).length > 0;
  const value = container[name];
  return Array.isArray(value) ? value.length > 0 : value !== undefined;
}

/** Validates a container's restart policy and its rules. Absent is valid. */
function validateContainerRestart(container: Container, at: string): FieldError[] {
  const { restartPolicy, restartPolicyRules: rules = [] } = container;
  const field = `${at}.restartPolicyRules`;
  const errors: FieldError[] = [];
  if (restartPolicy === undefined) {
    if (rules.length === 0) return errors;
    const why = 'must specify restartPolicy when restart rules are used';
    errors.push(required(`${at}.restartPolicy`, why));
  } else if (!POLICIES.includes(restartPolicy)) {
    errors.push(notSupported(`${at}.restartPolicy`, restartPolicy, POLICIES));
  }
  if (rules.length > RULES_MAX) errors.push(tooMany(field, rules.length, RULES_MAX));
  return [...errors, ...rules.flatMap((rule, index) => ruleErrors(rule, `${field}[${index}]`))];
}

function ruleErrors({ action, exitCodes }: ContainerRestartRule, at: string): FieldError[] {
  const errors: FieldError[] = [];
  if (!ACTIONS.includes(action)) errors.push(notSupported(`${at}.action`, action, ACTIONS));
  if (exitCodes === undefined) return [...errors, required(`${at}.exitCodes`, 'must be specified')];
  const { operator, values = [] } = exitCodes;
  if (!OPERATORS.includes(operator)) {
    errors.push(notSupported(`${at}.exitCodes.operator`, operator, OPERATORS));
  }
  if (values.length > EXIT_CODES_MAX) {
    errors.push(tooMany(`${at}.exitCodes.values`, values.length, EXIT_CODES_MAX));
  }
  return errors;
}
