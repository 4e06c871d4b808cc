/** The validation of a GameDay beyond its schema, and the rights that its author needs. */

import { duplicate, forbidden, invalid, required } from '../../../resources/common/field-errors.ts';
import { validateLabels } from '../../../resources/common/metadata-validation.ts';
import { compareQuantities, parseQuantity } from '../../../resources/common/quantity.ts';
import {
  validateDnsLabel,
  validateDnsSubdomain,
} from '../../../resources/common/values-validation.ts';
import type { FieldError } from '../../../resources/types.ts';
import { chaosDurationMs } from './duration.ts';
import { planProbe, steadyForMsOf } from './game-day-plan.ts';
import { destinationOf, rightsFor, validateRequest, validateStatusCodes } from './probes.ts';
import type { Access, SpecRules } from './rules.ts';
import type {
  GameDayFault,
  GameDaySpec,
  MetricProbe,
  ProbePods,
  SteadyProbe,
} from './schemas/game-day.ts';

type Range = readonly [min: string, max: string];

const PROBE_TYPES = ['http', 'tcp', 'ready', 'exec', 'metric'] as const;
/** The actions of PodChaos and NodeChaos that end without a duration. */
const ONE_SHOT_ACTIONS = ['pod-kill', 'container-kill', 'kill', 'restart', 'reboot', 'power-cut'];
const METRIC_NAME = /^[A-Za-z_][-\w.:|]*$/;
const RECOVERY: Range = ['0s', '1h'];

export const gameDayRules: SpecRules<GameDaySpec> = {
  validate: (spec, field) => [
    ...validateNames(spec.steadyState, `${field}.steadyState`),
    ...spec.steadyState.flatMap((probe, index) =>
      validateProbe(probe, `${field}.steadyState[${index}]`, steadyForMsOf(spec)),
    ),
    ...validateNames(spec.faults, `${field}.faults`),
    ...spec.faults.flatMap((fault, index) => validateFault(fault, `${field}.faults[${index}]`)),
    ...validateWithin(spec.recovery, RECOVERY, `${field}.recovery`),
    ...validateWithin(spec.steadyFor, ['1s', '1m'], `${field}.steadyFor`),
  ],
  embedded: ({ faults }, field) =>
    faults.map(({ kind, spec }, index) => ({
      kind,
      spec,
      field: `${field}.faults[${index}].spec`,
    })),
  needs: ({ steadyState }, field, namespace) => [
    { field, verb: 'list', group: '', resource: 'pods', namespace, why: 'the status names pods' },
    ...steadyState.flatMap((probe, index) =>
      rightsForProbe(probe, `${field}.steadyState[${index}]`, namespace),
    ),
  ],
};

function validateNames(items: readonly { readonly name: string }[], field: string): FieldError[] {
  return items.flatMap(({ name }, index) =>
    items.findIndex((other) => other.name === name) < index
      ? [duplicate(`${field}[${index}].name`, name)]
      : validateDnsLabel(name, `${field}[${index}].name`),
  );
}

function validateFault({ spec, recovery }: GameDayFault, field: string): FieldError[] {
  const ends = spec['duration'] !== undefined || ONE_SHOT_ACTIONS.includes(String(spec['action']));
  const detail = 'the fault of a GameDay must end: give a duration such as 30s';
  return [
    ...(ends ? [] : [required(`${field}.spec.duration`, detail)]),
    ...validateWithin(recovery, RECOVERY, `${field}.recovery`),
  ];
}

function validateProbe(probe: SteadyProbe, field: string, steadyForMs: number): FieldError[] {
  const types = PROBE_TYPES.filter((type) => probe[type] !== undefined);
  if (types.length !== 1) {
    return [invalid(field, probe.name, `must have exactly one of ${PROBE_TYPES.join(', ')}`)];
  }
  const { http, tcp, ready, exec, metric } = probe;
  const errors = [
    ...validateSampling(probe, field, steadyForMs),
    ...validatePods((http ?? tcp)?.from, `${field}.${types[0]}.from`),
    ...validatePods(exec, `${field}.exec`),
    ...(http ? validateRequest(http, `${field}.http`) : []),
    ...validateStatusCodes(http?.statusCode ?? '200', `${field}.http.statusCode`),
    ...(ready ? validateDnsSubdomain(ready.name, `${field}.ready.name`) : []),
    ...(metric ? validateMetric(metric, `${field}.metric`) : []),
  ];
  if (tcp && destinationOf({ type: 'tcp', address: tcp.address }) === undefined) {
    errors.push(invalid(`${field}.tcp.address`, tcp.address, 'must be host:port, such as db:5432'));
  }
  if (ready?.kind === 'Pod' && ready.minReady !== undefined) {
    errors.push(forbidden(`${field}.ready.minReady`, 'is for workloads, not for one Pod'));
  }
  return errors;
}

function validateSampling(probe: SteadyProbe, field: string, steadyForMs: number): FieldError[] {
  const { check, intervalMs, timeoutMs, slowMs } = planProbe(probe);
  const shortest = probe.http || probe.tcp ? '50ms' : '1s';
  const errors = [
    ...validateWithin(probe.interval, [shortest, '1m'], `${field}.interval`),
    ...validateWithin(probe.timeout, ['10ms', '10s'], `${field}.timeout`),
    ...validateWithin(probe.maxLatency, ['1ms', '10s'], `${field}.maxLatency`),
  ];
  const refuse = (name: keyof SteadyProbe, detail: string) =>
    errors.push(forbidden(`${field}.${name}`, detail));
  if (intervalMs > steadyForMs && steadyForMs > 0) refuse('interval', 'must not exceed steadyFor');
  if (probe.ready && probe.timeout !== undefined) refuse('timeout', '`ready` sends no request');
  if (slowMs === undefined) {
    if (probe.latencyPercentile !== undefined) refuse('latencyPercentile', 'needs maxLatency');
  } else if (check === undefined) refuse('maxLatency', 'is for http, tcp and exec');
  else if (slowMs >= timeoutMs) {
    refuse('maxLatency', `must be below the timeout of ${timeoutMs} ms: raise timeout`);
  }
  return errors;
}

function validateMetric(metric: MetricProbe, field: string): FieldError[] {
  const errors = [
    ...validatePods(metric.pods, `${field}.pods`),
    ...validateLabels(metric.selector, `${field}.selector`),
  ];
  if (!METRIC_NAME.test(metric.name)) {
    errors.push(invalid(`${field}.name`, metric.name, 'must be a name such as queue_length'));
  }
  if (metric.pods && metric.object) {
    errors.push(forbidden(`${field}.object`, 'give either pods or object'));
  }
  const [min, max] = (['min', 'max'] as const).map((name) => {
    const value = metric[name];
    const quantity = value === undefined ? undefined : parseQuantity(value);
    if (value !== undefined && quantity === undefined) {
      errors.push(invalid(`${field}.${name}`, value, 'must be a quantity, such as 10 or 250m'));
    }
    return quantity;
  });
  if ((metric.min ?? metric.max) === undefined) {
    errors.push(required(`${field}.max`, 'give min, max or both'));
  } else if (min && max && compareQuantities(min, max) > 0) {
    errors.push(invalid(`${field}.min`, metric.min, 'must not exceed max'));
  }
  return errors;
}

function validatePods(pods: ProbePods | undefined, field: string): FieldError[] {
  if (pods === undefined) return [];
  const at = `${field}.labelSelectors`;
  const isEmpty = Object.keys(pods.labelSelectors).length === 0;
  return isEmpty
    ? [required(at, 'give at least one label')]
    : validateLabels(pods.labelSelectors, at);
}

function validateWithin(text: string | undefined, [min, max]: Range, field: string): FieldError[] {
  if (text === undefined) return [];
  const [ms = -1, minMs = 0, maxMs = 0] = [text, min, max].map(chaosDurationMs);
  if (ms >= minMs && ms <= maxMs) return [];
  return [invalid(field, text, `must be a duration from ${min} to ${max}`)];
}

function rightsForProbe(probe: SteadyProbe, field: string, namespace: string): Access[] {
  const { check, podLabels } = planProbe(probe);
  if (check !== undefined) {
    const isInPods = podLabels !== undefined;
    return rightsFor(check, { field: `${field}.${check.type}`, namespace, isInPods });
  }
  const { ready, metric } = probe;
  const common = { field, namespace, why: 'the probe reads it' };
  if (ready) {
    const [group, resource] = [ready.kind === 'Pod' ? '' : 'apps', `${ready.kind.toLowerCase()}s`];
    return [{ ...common, verb: 'get', group, resource, name: ready.name }];
  }
  // Requires the right to create a HorizontalPodAutoscaler. Whoever has that right can already read
  // any metric of the namespace from an autoscaler's status.
  const why = `the probe reads the metric ${metric?.name} as an autoscaler does`;
  const resource = 'horizontalpodautoscalers';
  return [{ ...common, verb: 'create', group: 'autoscaling', resource, why }];
}
