/** The names, references and statuses that several kinds of the Gateway API have. */

import {
  about,
  checked,
  choice,
  dateTime,
  type Fields,
  int32,
  int64,
  keyedBy,
  list,
  object,
  orElse,
  rule,
  type Schema,
  text,
} from '../../../../src/resources/declared/schema.ts';
import type { CustomResourceColumnDefinition } from '../../../common/kinds.ts';
import { GATEWAY_GROUP } from '../../../common/routing/gateway/kinds.ts';
import { sameOptional, sectionRules } from './rules.ts';

/** A kind, from which `definitionOf` makes its CustomResourceDefinition. */
export type KindSchema = {
  readonly description: string;
  readonly isClusterScoped?: true;
  readonly shortName?: string;
  readonly labels?: Readonly<Record<string, string>>;
  /** The columns of `kubectl get`. Default: the age. */
  readonly columns?: readonly CustomResourceColumnDefinition[];
  /** The schema of `spec` in each served version. */
  readonly specs: Readonly<Record<string, Schema>>;
  /** Default v1. */
  readonly storageVersion?: string;
  readonly status?: Schema;
};

const LABEL = '[a-z0-9]([-a-z0-9]*[a-z0-9])?';
/** Patterns without anchors: a DNS name, and a name below one, such as `example.com/gateway`. */
export const DOMAIN = String.raw`${LABEL}(\.${LABEL})*`;
export const DOMAIN_PATH = String.raw`${DOMAIN}\/[A-Za-z0-9\/\-._~%!$&'()*+,;=:]+`;

export const GROUP = text(0, 253, `^$|^${DOMAIN}$`);
export const KIND = text(1, 63, '^[a-zA-Z]([-a-zA-Z0-9]*[a-zA-Z0-9])?$');
export const NAME = text(1, 253);
export const NAMESPACE = text(1, 63, `^${LABEL}$`);
export const SECTION_NAME = text(1, 253, `^${DOMAIN}$`);
export const PRECISE_HOSTNAME = text(1, 253, `^${DOMAIN}$`);
export const HOSTNAME = text(1, 253, String.raw`^(\*\.)?${DOMAIN}$`);
export const PORT = int32(1, 65_535);
export const CONTROLLER_NAME = text(1, 253, `^${DOMAIN_PATH}$`);
export const ANNOTATION_VALUE = text(0, 4096);

/** A reference to an object of the same namespace. */
export const LOCAL_REFERENCE: Fields = { 'group!': GROUP, 'kind!': KIND, 'name!': NAME };

/** A reference to an object of any namespace, whose kind has a default. */
export function referenceTo(kind: string, group = ''): Fields {
  return {
    group: orElse(group, GROUP),
    kind: orElse(kind, KIND),
    'name!': NAME,
    namespace: about('Default: the namespace of this object.', NAMESPACE),
  };
}

/** A reference to a Service's port, with further fields. */
export function backendReference(fields: Fields = {}): Schema {
  return checked(
    object({ ...referenceTo('Service'), port: PORT, ...fields }),
    rule(
      'a reference to a Service must have a port',
      "self.group != '' || self.kind != 'Service' || has(self.port)",
    ),
  );
}

export const WEIGHT = about(
  "This backend's share, relative to the sum of the rule's weights.",
  orElse(1, int32(0, 1_000_000)),
);

const CONDITION = object({
  'type!': text(0, 316, `^(${DOMAIN}/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$`),
  'status!': choice('True', 'False', 'Unknown'),
  'reason!': text(1, 1024, '^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$'),
  'message!': text(0, 32_768),
  'lastTransitionTime!': dateTime(),
  observedGeneration: int64(0),
});

export const CONDITIONS = keyedBy('type', list(CONDITION, 8));

/** A status whose conditions of these types are Unknown until a controller writes them. */
export function pendingStatus(types: readonly string[], fields: Fields): Schema {
  const conditions = types.map((type) => ({
    type,
    status: 'Unknown',
    reason: 'Pending',
    message: 'Waiting for controller',
    lastTransitionTime: '1970-01-01T00:00:00Z',
  }));
  const status: Schema = object({ conditions: orElse<Schema>(conditions, CONDITIONS), ...fields });
  return orElse({ conditions }, status);
}

const PARENT_REFERENCE = object({
  ...referenceTo('Gateway', GATEWAY_GROUP),
  sectionName: about('Only the listener of this name.', SECTION_NAME),
  port: about('Only the listeners on this port.', PORT),
});

export const PARENT_REFERENCES = about(
  'The Gateways or ListenerSets to which the route attaches.',
  checked(
    list(PARENT_REFERENCE, 32),
    // Use the escaped name `__namespace__`. The cost estimator knows no maximum length for a plain
    // `namespace`, so the rule's estimated cost would be unbounded.
    ...sectionRules(
      `a.group == b.group && a.kind == b.kind && a.name == b.name && ${sameOptional('__namespace__')}`,
    ),
  ),
);

/** The conditions that one controller reports for the Gateway in `field`. */
export function statusFor(field: string): Schema {
  return object({
    [`${field}!`]: PARENT_REFERENCE,
    'controllerName!': CONTROLLER_NAME,
    'conditions!': keyedBy('type', list(CONDITION, 8, 1)),
  });
}

export const ROUTE_STATUS = object({ 'parents!': list(statusFor('parentRef'), 32) });

/** A column of text. */
export function column(name: string, jsonPath: string): CustomResourceColumnDefinition {
  return { name, type: 'string', jsonPath };
}

/** A column with the status of a condition. */
export function conditionColumn(type: string): CustomResourceColumnDefinition {
  return column(type, `.status.conditions[?(@.type=="${type}")].status`);
}
