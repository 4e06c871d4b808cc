/**
 * LimitRanger: applies a namespace's LimitRanges, which default and bound the resources of
 * containers.
 */

import { type Amounts, podAmounts, readAmounts } from '../../resources/common/amounts.ts';
import { exceeds, formatQuantity, type Quantity } from '../../resources/common/quantity.ts';
import type {
  Container,
  LimitRange,
  LimitRangeItem,
  PersistentVolumeClaim,
  Pod,
} from '../../resources/generated/kinds.ts';
import { rulesOf } from './look-up.ts';
import { type AdmissionPlugin, type AdmissionRequest, refuse } from './types.ts';

const PLURAL = 'limitranges';

/** Annotation that lists the defaults set on the pod. */
const ANNOTATION = 'kubernetes.io/limit-ranger';

/** Requests and limits by resource name. */
type Requirements = { readonly requests: Amounts; readonly limits: Amounts };

export const limitRanger: AdmissionPlugin = {
  name: 'LimitRanger',
  // A pod's resources change at creation and through `resize` only; a claim may be expanded.
  handles: ({ kind, subresource }, operation) =>
    kind.group === '' &&
    (kind.kind === 'Pod'
      ? operation === 'create' || subresource === 'resize'
      : kind.kind === 'PersistentVolumeClaim' && operation !== 'delete'),
  mutate({ verbs, target, object }) {
    if (target.kind.kind !== 'Pod') return;
    for (const range of rulesOf(verbs, PLURAL, object)) {
      setDefaultLimits(object as Pod, range.object as LimitRange);
    }
  },
  validate: checkLimits,
  validateSubresource(request) {
    if (request.target.subresource === 'resize') checkLimits(request);
  },
};

function checkLimits(request: AdmissionRequest): void {
  const { verbs, object, old } = request;
  if (old?.metadata.deletionTimestamp !== undefined) return;
  for (const stored of rulesOf(verbs, PLURAL, object)) {
    const violations = limitViolations(request, stored.object as LimitRange);
    if (violations.length === 0) continue;
    const texts = [...new Set(violations)];
    refuse(request, texts.length === 1 ? `${texts[0]}` : `[${texts.join(', ')}]`);
  }
}

function limitViolations(
  { target, object }: AdmissionRequest,
  range: LimitRange,
): readonly string[] {
  return target.kind.kind === 'Pod'
    ? podViolations(object as Pod, range)
    : claimViolations(object as PersistentVolumeClaim, range);
}

/** Sets the LimitRange's default requests and limits on every container without them. Mutates. */
function setDefaultLimits(pod: Pod, { spec }: LimitRange): void {
  const items = spec.limits.filter(({ type }) => type === 'Container');
  const allOf = (field: 'default' | 'defaultRequest') =>
    Object.fromEntries(items.flatMap((item) => Object.entries(item[field] ?? {})));
  const requests = allOf('defaultRequest');
  const limits = allOf('default');
  const notes: string[] = [];
  const fill = (container: Container, what: string): void => {
    const resources = container.resources ?? {};
    const filled = {
      limit: missingOf(limits, resources.limits),
      request: missingOf(requests, resources.requests),
    };
    for (const field of ['request', 'limit'] as const) {
      const names = Object.keys(filled[field]).sort();
      if (names.length === 0) continue;
      notes.push(`${names.join(', ')} ${field} for ${what} ${container.name}`);
      resources[`${field}s`] = { ...resources[`${field}s`], ...filled[field] };
      container.resources = resources;
    }
  };
  for (const container of pod.spec.containers) fill(container, 'container');
  for (const container of pod.spec.initContainers ?? []) fill(container, 'init container');
  if (notes.length === 0) return;
  const text = `LimitRanger plugin set: ${notes.join('; ')}`;
  pod.metadata.annotations = { ...pod.metadata.annotations, [ANNOTATION]: text };
}

/** Violations of the LimitRange by a pod. */
function podViolations(pod: Pod, { spec }: LimitRange): readonly string[] {
  const containers = [...pod.spec.containers, ...(pod.spec.initContainers ?? [])];
  return spec.limits.flatMap((item) => {
    switch (item.type) {
      case 'Container':
        return containers.flatMap(({ resources }) => {
          const requests = readAmounts(resources?.requests);
          return violations(item, { requests, limits: readAmounts(resources?.limits) });
        });
      case 'Pod': {
        const requests = podAmounts(pod.spec, 'requests');
        return violations(item, { requests, limits: podAmounts(pod.spec, 'limits') });
      }
      default:
        return [];
    }
  });
}

/** Violations of the LimitRange by a PersistentVolumeClaim. */
function claimViolations(claim: PersistentVolumeClaim, { spec }: LimitRange): string[] {
  const requests = readAmounts(claim.spec.resources?.requests);
  const items = spec.limits.filter(({ type }) => type === 'PersistentVolumeClaim');
  return items.flatMap((item) => [
    ...belowMinimum(item, { requests, limits: new Map() }),
    ...[...readAmounts(item.max)].flatMap(([name, max]) => {
      const text = `maximum ${name} usage per ${item.type} is ${formatQuantity(max)}`;
      const request = requests.get(name);
      if (request === undefined) return [`${text}.  No request is specified`];
      return exceeds(request, max) ? [`${text}, but request is ${formatQuantity(request)}`] : [];
    }),
  ]);
}

function missingOf(
  defaults: Readonly<Record<string, string>>,
  present: Readonly<Record<string, string>> = {},
): Record<string, string> {
  return Object.fromEntries(Object.entries(defaults).filter(([name]) => !(name in present)));
}

function violations(item: LimitRangeItem, asked: Requirements): string[] {
  return [...belowMinimum(item, asked), ...aboveMaximum(item, asked), ...beyondRatio(item, asked)];
}

function belowMinimum(item: LimitRangeItem, { requests, limits }: Requirements): string[] {
  return [...readAmounts(item.min)].flatMap(([name, min]) => {
    const text = `minimum ${name} usage per ${item.type} is ${formatQuantity(min)}`;
    const request = requests.get(name);
    const limit = limits.get(name);
    if (request === undefined) return [`${text}.  No request is specified`];
    if (exceeds(min, request)) return [`${text}, but request is ${formatQuantity(request)}`];
    return exceeds(min, limit) ? [`${text}, but limit is ${textOf(limit)}`] : [];
  });
}

function aboveMaximum(item: LimitRangeItem, { requests, limits }: Requirements): string[] {
  return [...readAmounts(item.max)].flatMap(([name, max]) => {
    const text = `maximum ${name} usage per ${item.type} is ${formatQuantity(max)}`;
    const request = requests.get(name);
    const limit = limits.get(name);
    if (limit === undefined) return [`${text}.  No limit is specified`];
    if (exceeds(limit, max)) return [`${text}, but limit is ${formatQuantity(limit)}`];
    return exceeds(request, max) ? [`${text}, but request is ${textOf(request)}`] : [];
  });
}

function beyondRatio(item: LimitRangeItem, { requests, limits }: Requirements): string[] {
  return [...readAmounts(item.maxLimitRequestRatio)].flatMap(([name, ratio]) => {
    const text = `${name} max limit to request ratio per ${item.type} is ${formatQuantity(ratio)}`;
    const request = requests.get(name)?.nanos ?? 0n;
    const limit = limits.get(name)?.nanos ?? 0n;
    if (request === 0n) return [`${text}, but no request is specified or request is 0`];
    if (limit === 0n) return [`${text}, but no limit is specified or limit is 0`];
    const found = Number(limit) / Number(request);
    const allowed = Number(ratio.nanos) / 1e9;
    return found > allowed ? [`${text}, but provided ratio is ${found.toFixed(6)}`] : [];
  });
}

function textOf(quantity: Quantity | undefined): string {
  return quantity === undefined ? '' : formatQuantity(quantity);
}
