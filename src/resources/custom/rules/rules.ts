/**
 * `x-kubernetes-validations`: CEL rules about a value and, where it can be correlated, its old
 * value. Rules are compiled for the first object; errors in the rules themselves are reported when
 * the definition is written (rule-errors.ts).
 */

import { spend } from '../../../lib/event-loop/work-budget.ts';
import { JsonMap } from '../../cel/json.ts';
import { COST_EXCEEDED, TOTAL_COST_MAX, TOTAL_EXCEEDED } from '../../cel/meter.ts';
import { compile, type Program, usableMessage } from '../../cel/program.ts';
import type { Variables } from '../../cel/steps.ts';
import { DYN } from '../../cel/types.ts';
import { NO_OVERLOAD, Optional } from '../../cel/values.ts';
import { duplicate, forbidden, invalid, required } from '../../common/field-errors.ts';
import type { ValidationRule } from '../../generated/kinds.ts';
import type { SchemaNode } from '../../schema-types.ts';
import type { FieldError } from '../../types.ts';
import { correlated, isUnchanged, oldMember } from '../correlation.ts';
import { fieldNames, parseJsonPath } from '../json-path.ts';
import { memberNode } from '../schema.ts';
import { ROOT_FIELD } from '../validate.ts';
import { ruleEnvironment, selfType } from './types.ts';
import { celValue } from './values.ts';

type Compiled = {
  readonly rule: ValidationRule;
  readonly program: Program;
  readonly message: Program | undefined;
};

/**
 * The work that each rule charges to the event loop's work budget. Before a rule runs, its value
 * may be compared with the old value, and that value can be the whole object.
 */
const STEPS_PER_RULE = 500;

/** The rules of one schema. */
export class Rules {
  readonly #root: SchemaNode;
  readonly #compiled = new Map<SchemaNode, Compiled[]>();

  constructor(root: SchemaNode) {
    this.#root = root;
  }

  /**
   * Validates an object that satisfies its schema. `old` is its state before an update. A rule
   * without `oldSelf` that fails for an unchanged value is excused (ratcheting).
   */
  check(object: unknown, old?: unknown): FieldError[] {
    if (!this.#root.hasRules) return [];
    const runs: Runs = {
      refused: { errors: [], left: TOTAL_COST_MAX },
      excused: { errors: [], left: TOTAL_COST_MAX },
    };
    this.#walk({ value: object, old, isInUnchanged: false }, this.#root, '', runs);
    if (old === undefined) return runs.refused.errors;
    return (['refused', 'excused'] as const).flatMap((onUpdate) =>
      runs[onUpdate].errors.map((error) => ({ ...error, onUpdate })),
    );
  }

  #rulesOf(node: SchemaNode): readonly Compiled[] {
    const compiled = this.#compiled.get(node) ?? [];
    this.#compiled.set(node, compiled);
    // Cache each rule as soon as it is compiled. If the work budget interrupts this attempt, the
    // next attempt continues with the remaining rules.
    for (const rule of node.rules.slice(compiled.length)) {
      const environment = ruleEnvironment(selfType(this.#root, node) ?? DYN, rule);
      const message = rule.messageExpression
        ? compile(rule.messageExpression, environment)
        : undefined;
      compiled.push({ rule, program: compile(rule.rule, environment), message });
    }
    return compiled;
  }

  #walk(states: States, node: SchemaNode, path: string, runs: Runs): void {
    const { value, old } = states;
    if (!node.hasRules || value === null || value === undefined) return;
    if (runs.refused.left < 0) return;
    // The items of a list may have no old values, and are then unchanged only with their list.
    const isCompared = node.rules.length > 0 || Array.isArray(value);
    const isInUnchanged = states.isInUnchanged || (isCompared && isUnchanged(value, old, node));
    for (const rule of this.#rulesOf(node)) {
      const run = isInUnchanged && !isTransition(rule) ? runs.excused : runs.refused;
      if (run.left < 0) continue;
      spend(STEPS_PER_RULE);
      const error = check(rule, states, { node, path }, run);
      if (error !== undefined) run.errors.push(error);
    }
    if (Array.isArray(value)) {
      const { items } = node;
      if (items === undefined) return;
      const before = correlated(old, node);
      value.forEach((item, index) => {
        this.#walk(
          { value: item, old: before(item), isInUnchanged },
          items,
          `${path}[${index}]`,
          runs,
        );
      });
      return;
    }
    if (typeof value !== 'object') return;
    for (const [name, inner] of Object.entries(value)) {
      const below = memberNode(node, name);
      if (below === undefined) continue;
      const state = { value: inner, old: oldMember(old, name), isInUnchanged };
      this.#walk(state, below, memberPath(path, node, name), runs);
    }
  }
}

type States = {
  readonly value: unknown;
  readonly old: unknown;
  /** True if the value is part of one that the update leaves unchanged. */
  readonly isInUnchanged: boolean;
};
type Position = { readonly node: SchemaNode; readonly path: string };
type Run = {
  readonly errors: FieldError[];
  /** Remaining cost budget of the object; below zero no further rule runs. */
  left: number;
};
/** Excused rules have their own budget, so that they cannot keep the others from running. */
type Runs = Readonly<Record<'refused' | 'excused', Run>>;

const isTransition = ({ program }: Compiled): boolean => program.globals.includes('oldSelf');

function check(
  compiled: Compiled,
  { value, old }: States,
  { node, path }: Position,
  run: Run,
): FieldError | undefined {
  const { rule, program } = compiled;
  const isOptional = rule.optionalOldSelf === true;
  if (isTransition(compiled) && (old === undefined || old === null) && !isOptional)
    return undefined;
  const states = { self: value, oldSelf: old ?? (isOptional ? null : undefined) };
  const variables = new JsonMap(states, (state, name) => {
    const converted = celValue(state, node, !program.isWellTyped);
    return isOptional && name === 'oldSelf' ? new Optional(converted ?? undefined) : converted;
  });
  const { cost, value: holds, error } = program.run(variables);
  const failed = (detail: string) => invalid(path || ROOT_FIELD, node.type, detail);
  run.left -= cost;
  if (run.left < 0) return failed(TOTAL_EXCEEDED);
  if (error === COST_EXCEEDED) run.left = -1;
  if (error !== undefined)
    return failed(`${explain(error)} rule: ${rule.message?.trim() || rule.rule.trim()}`);
  return holds === true
    ? undefined
    : refusal(rule, messageFor(compiled, variables, run), node, path);
}

function explain(error: string): string {
  if (error === COST_EXCEEDED) {
    return `'${error}': no further validation rules will be run due to call cost exceeds limit for`;
  }
  if (!error.startsWith(NO_OVERLOAD)) return `${error} evaluating`;
  return `'${error}': call arguments did not match a supported operator, function or macro signature for`;
}

/**
 * Returns the message for a failed rule. If its messageExpression fails or gives no usable text,
 * the fixed message is used, so that the rule's failure is still reported.
 */
function messageFor({ rule, message }: Compiled, variables: Variables, run: Run): string {
  const made = message?.run(variables);
  run.left -= made?.cost ?? 0;
  return usableMessage(made?.value) ?? (rule.message?.trim() || `failed rule: ${rule.rule.trim()}`);
}

/** A rule's `fieldPath` as errors name it; undefined if the schema has no such field. */
export function resolveFieldPath(node: SchemaNode, fieldPath: string): string | undefined {
  const names = /^[.[].*[^.]$/s.test(fieldPath) ? fieldNames(parseJsonPath(fieldPath)) : undefined;
  let path = '';
  for (const name of names ?? []) {
    const below = memberNode(node, name);
    if (below === undefined) return undefined;
    [path, node] = [memberPath(path, node, name), below];
  }
  return names && path;
}

function memberPath(path: string, holder: SchemaNode, name: string): string {
  if (!holder.properties.has(name)) return `${path}[${name}]`;
  return path === '' ? name : `${path}.${name}`;
}

function refusal(
  { reason, fieldPath = '' }: ValidationRule,
  detail: string,
  node: SchemaNode,
  path: string,
): FieldError {
  const field = [path, resolveFieldPath(node, fieldPath)].filter(Boolean).join('.') || ROOT_FIELD;
  switch (reason) {
    case 'FieldValueRequired':
      return required(field, detail);
    case 'FieldValueForbidden':
      return forbidden(field, detail);
    case 'FieldValueDuplicate':
      return duplicate(field, node.type);
    default:
      return invalid(field, node.type, detail);
  }
}
