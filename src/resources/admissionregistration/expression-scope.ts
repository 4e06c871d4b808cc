/** The variables of CEL expressions about a request, with their types. */

import type { Environment } from '../cel/checker.ts';
import { AUTHORIZER_TYPES } from '../cel/library/authorizer.ts';
import { analyze } from '../cel/program.ts';
import {
  BOOL,
  DYN,
  INT,
  namedType,
  objectType,
  STRING,
  TIMESTAMP,
  type Type,
  typeText,
} from '../cel/types.ts';

const STRINGS = namedType('list', STRING);
const LABELS = namedType('map', STRING, STRING);
const TIME = namedType(TIMESTAMP);

/**
 * Declares a Kubernetes object type. `strings` lists the names of its string fields, separated by
 * spaces; `others` has the fields of other types.
 */
function declare(name: string, strings: string, others: Record<string, Type> = {}): Type {
  const fields = Object.fromEntries(strings.split(' ').map((field) => [field, STRING]));
  return objectType(`kubernetes.${name}`, { ...fields, ...others });
}

const KIND = declare('GroupVersionKind', 'group version kind');
const RESOURCE = declare('GroupVersionResource', 'group version resource');
const REQUEST = declare(
  'AdmissionRequest',
  'subResource requestSubResource name namespace operation',
  {
    kind: KIND,
    resource: RESOURCE,
    requestKind: KIND,
    requestResource: RESOURCE,
    userInfo: declare('UserInfo', 'username uid', {
      groups: STRINGS,
      extra: namedType('map', STRING, STRINGS),
    }),
    dryRun: BOOL,
    options: DYN,
  },
);
const CONDITION = declare('NamespaceCondition', 'status type message reason', {
  lastTransitionTime: TIME,
});
const NAMESPACE = objectType('kubernetes.Namespace', {
  metadata: declare('NamespaceMetadata', 'name generateName namespace UID resourceVersion', {
    labels: LABELS,
    annotations: LABELS,
    generation: INT,
    creationTimestamp: TIME,
    deletionTimestamp: TIME,
    deletionGracePeriodSeconds: INT,
    finalizers: STRINGS,
  }),
  spec: objectType('kubernetes.NamespaceSpec', { finalizers: STRINGS }),
  status: declare('NamespaceStatus', 'phase', { conditions: namedType('list', CONDITION) }),
});
const JSON_PATCH = objectType('JSONPatch', { op: STRING, from: STRING, path: STRING, value: DYN });
const VARIABLES = { object: DYN, oldObject: DYN, request: REQUEST, namespaceObject: NAMESPACE };
const MUTATION_TYPES = { ApplyConfiguration: 'Object', JSONPatch: 'list(JSONPatch)' };

/** Every variable and message type that a stored expression may use. */
export const STORED_ENVIRONMENT: Environment = {
  variables: { ...VARIABLES, ...AUTHORIZER_TYPES, params: DYN, variables: DYN },
  messages,
};

type ScopeTypes = {
  /** The type of the variables `object` and `oldObject`. Default: dyn. */
  readonly object?: Type;
  /** The type of the variable `params`. If absent, expressions cannot use `params`. */
  readonly params?: Type | undefined;
};

/** Variables that the new expressions of one policy or webhook can use. */
export class ExpressionScope {
  readonly #variables: Record<string, Type>;
  /** The type of each of the policy's `variables` that has been defined so far. */
  readonly #defined = new Map<string, Type>();

  constructor({ object = DYN, params }: ScopeTypes = {}) {
    this.#variables = { ...VARIABLES, object, oldObject: object, ...(params && { params }) };
  }

  /**
   * The error if an expression does not compile, or has none of the `wanted` types; undefined if it
   * is valid.
   */
  fault(expression: string, ...wanted: readonly string[]): string | undefined {
    return faultIn(this.#environment(), expression, wanted);
  }

  /** The error of a `messageExpression`, which cannot use `authorizer`. */
  messageFault(expression: string): string | undefined {
    return faultIn({ variables: this.#variables }, expression, ['string']);
  }

  /** The error of a mutation's expression. */
  mutationFault(expression: string, patchType: keyof typeof MUTATION_TYPES): string | undefined {
    const environment: Environment = {
      ...this.#environment(),
      extensions: ['jsonpatch'],
      messages,
    };
    return faultIn(environment, expression, [MUTATION_TYPES[patchType]]);
  }

  /**
   * Returns the compile errors for `status.typeChecking`, which accepts any result type. Upstream
   * does not declare `authorizer.requestResource` for that check, so it is left out here too.
   */
  typeIssues(expression: string): string | undefined {
    const { authorizer } = AUTHORIZER_TYPES;
    return analyze(expression, { variables: { ...this.#variables, authorizer } }).issues;
  }

  /** Declares `variables` for later expressions. It is empty until variables are defined. */
  openVariables(): void {
    const fields = (name: string) => this.#defined.get(name);
    this.#variables['variables'] = { ...namedType('kubernetes.variables'), fields };
  }

  /** Declares one more entry of `variables` for later expressions. */
  define(name: string, expression: string): void {
    const found = analyze(expression, this.#environment());
    this.#defined.set(name, found.issues === undefined ? variableType(found.type) : DYN);
  }

  #environment(): Environment {
    return { variables: { ...this.#variables, ...AUTHORIZER_TYPES } };
  }
}

function faultIn(
  environment: Environment,
  expression: string,
  wanted: readonly string[],
): string | undefined {
  const found = analyze(expression, environment);
  if (found.issues !== undefined) return `compilation failed: ${found.issues}`;
  const type = typeText(found.type, 'full');
  if (wanted.length > 0 && !wanted.includes(type)) {
    const types = wanted.length === 1 ? wanted[0] : `one of [${wanted.join(' ')}]`;
    return `must evaluate to ${types} but got ${type}`;
  }
  return found.constantError && `program instantiation failed: ${found.constantError}`;
}

/** Variables keep the types of scalars, lists and maps; all others become dyn. */
function variableType({ name, params, fields }: Type): Type {
  if (fields !== undefined || /^(?:kubernetes\.|net\.|optional_type$|type$)/.test(name)) return DYN;
  return { name, params: params.map(variableType) };
}

/**
 * Resolves the type of a message literal: `JSONPatch{}`, or `Object{}` and `Object.spec{}` with any
 * path and any fields.
 */
function messages(name: string): Type | undefined {
  if (name === JSON_PATCH.name) return JSON_PATCH;
  return /^Object(?:\.|$)/.test(name) ? { ...namedType(name), fields: () => DYN } : undefined;
}
