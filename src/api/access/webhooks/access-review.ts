/** The attributes of a request as the spec of a SubjectAccessReview, and as `request` in CEL. Pure. */

import { fromJson } from '../../../resources/cel/json.ts';
import { namedType, objectType, STRING } from '../../../resources/cel/types.ts';
import type { Value } from '../../../resources/cel/values.ts';
import { type LabelOperator, parseLabelSelector } from '../../../resources/common/labels.ts';
import type { Attributes } from '../../auth/authorizer.ts';
import { EXTRA_TYPE, STRINGS_TYPE } from '../files/expressions.ts';
import type { ReviewVersion } from './review-webhook.ts';

type Requirement = {
  readonly key: string;
  readonly operator: string;
  readonly values: readonly string[];
};

/**
 * Label operators as a SubjectAccessReview names them. It has none for `gt` and `lt`. Dropping
 * those requirements is safe, because the review then asks for a broader permission.
 */
const OPERATORS: Partial<Record<LabelOperator, string>> = {
  '=': 'In',
  in: 'In',
  '!=': 'NotIn',
  notin: 'NotIn',
  exists: 'Exists',
  '!': 'DoesNotExist',
};

const strings = (...names: string[]) => Object.fromEntries(names.map((name) => [name, STRING]));
const SELECTOR_TYPE = objectType('kubernetes.SelectorAttributes', {
  rawSelector: STRING,
  requirements: namedType(
    'list',
    objectType('kubernetes.SelectorRequirement', {
      ...strings('key', 'operator'),
      values: STRINGS_TYPE,
    }),
  ),
});

/** The type of `request` in match conditions. */
export const REQUEST_TYPE = objectType('kubernetes.SubjectAccessReviewSpec', {
  resourceAttributes: objectType('kubernetes.ResourceAttributes', {
    ...strings('namespace', 'verb', 'group', 'version', 'resource', 'subresource', 'name'),
    fieldSelector: SELECTOR_TYPE,
    labelSelector: SELECTOR_TYPE,
  }),
  nonResourceAttributes: objectType('kubernetes.NonResourceAttributes', strings('path', 'verb')),
  ...strings('user', 'uid'),
  groups: STRINGS_TYPE,
  extra: EXTRA_TYPE,
});

/** The value of `request`. Unlike the review, it has the fields that are empty. */
export const requestValue = (attributes: Attributes): Value => fromJson(specOf(attributes));

/** The review that a webhook is sent. */
export function accessReview(attributes: Attributes, version: ReviewVersion): object {
  const { groups, extra, ...rest } = specOf(attributes);
  return {
    kind: 'SubjectAccessReview',
    apiVersion: `authorization.k8s.io/${version}`,
    metadata: {},
    spec: {
      ...withoutEmpty({ ...rest, [version === 'v1' ? 'groups' : 'group']: groups }),
      ...(Object.keys(extra).length > 0 && { extra }),
    },
    status: { allowed: false },
  };
}

function specOf(attributes: Attributes) {
  const { user, verb } = attributes;
  const who = {
    user: user.name,
    groups: user.groups,
    extra: user.extra ?? {},
    uid: user.uid ?? '',
  };
  if (attributes.path !== undefined) {
    return { nonResourceAttributes: { path: attributes.path, verb }, ...who };
  }
  const { namespace, group, version = '*', resource, subresource, name } = attributes;
  const fields = (attributes.selector ?? []).map(({ field, operator, value }) => ({
    key: field,
    operator: operator === '=' ? 'In' : 'NotIn',
    values: [value],
  }));
  const labels = labelRequirements(attributes.labelSelector ?? '');
  const resourceAttributes = {
    namespace,
    verb,
    group,
    version,
    resource,
    subresource,
    name,
    ...(fields.length > 0 && { fieldSelector: { requirements: fields } }),
    ...(labels.length > 0 && { labelSelector: { requirements: labels } }),
  };
  return { resourceAttributes, ...who };
}

/** None for an invalid selector, which the verbs report. */
function labelRequirements(text: string): Requirement[] {
  const parsed = parseLabelSelector(text);
  if (parsed.kind === 'invalid') return [];
  return parsed.selector.flatMap(({ key, operator: sign, values }) => {
    const operator = OPERATORS[sign];
    return operator === undefined ? [] : [{ key, operator, values }];
  });
}

/** Leaves out empty strings and lists, as Go does: policies test whether a field is there. */
function withoutEmpty(object: object): object {
  const inner = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(inner);
    return typeof value === 'object' && value !== null ? withoutEmpty(value) : value;
  };
  const kept = Object.entries(object).filter(([, value]) => value.length !== 0);
  return Object.fromEntries(kept.map(([key, value]) => [key, inner(value)]));
}
