/**
 * Validation of `x-kubernetes-validations`: expressions must compile, suit their schema, and stay
 * within the cost limit for the largest object that the schema allows.
 */

import { analyze } from '../../cel/program.ts';
import type { Type } from '../../cel/types.ts';
import { forbidden, invalid } from '../../common/field-errors.ts';
import type { ValidationRule } from '../../generated/kinds.ts';
import type { SchemaNode } from '../../schema-types.ts';
import type { FieldError } from '../../types.ts';
import { resolveFieldPath } from './rules.ts';
import { declaredMax, timesMax } from './sizes.ts';
import { ruleEnvironment, selfType } from './types.ts';

/** Upstream's cost limits for one expression and for a whole schema. */
const RULE_COST_MAX = 10_000_000;
const SCHEMA_COST_MAX = 100_000_000;
/**
 * Number of the most expensive rules that the error lists if the whole schema exceeds its limit.
 */
const COSTLIEST_MAX = 4;
const LISTED_COST_MIN = SCHEMA_COST_MAX / 100;

const UNTYPED =
  'internal error: failed to construct type information for x-kubernetes-validations rules: unable to convert structural schema to CEL declarations';
/**
 * For each expression field of a rule: the result type that it must have, and the words that
 * upstream uses in errors about it.
 */
const WORDS = {
  rule: {
    type: 'bool',
    compilation: 'compilation',
    expression: 'cel expression',
    program: 'program',
  },
  messageExpression: {
    type: 'string',
    compilation: 'messageExpression compilation',
    expression: 'messageExpression',
    program: 'messageExpression',
  },
};

type Position = {
  readonly path: string;
  /** Maximum occurrences of the field in one object; undefined if the schema sets no limit. */
  readonly times: number | undefined;
  /** The enclosing list whose items cannot be correlated with the old object's. */
  readonly uncorrelated: string | undefined;
};

/** Validates all rules in the schema `root`, which stands at `path`. */
export function ruleErrors(root: SchemaNode, path: string): FieldError[] {
  const validator = new RuleValidator(root);
  validator.visit(root, { path, times: 1, uncorrelated: undefined });
  return [...validator.errors, ...validator.totalErrors(path)];
}

class RuleValidator {
  readonly errors: FieldError[] = [];
  readonly #root: SchemaNode;
  readonly #costs: { readonly path: string; readonly cost: number }[] = [];

  constructor(root: SchemaNode) {
    this.#root = root;
  }

  visit(node: SchemaNode, position: Position): void {
    if (!node.hasRules) return;
    const { path, times, uncorrelated } = position;
    if (node.rules.length > 0) this.#rules(node, position);
    for (const [name, inner] of node.properties) {
      this.visit(inner, { path: `${path}.properties[${name}]`, times, uncorrelated });
    }
    const most = declaredMax(node);
    const inside = times === undefined || most === undefined ? undefined : times * most;
    const { items, additional } = node;
    if (items !== undefined) {
      const lost = uncorrelated ?? (node.listType === 'map' ? undefined : path);
      this.visit(items, { path: `${path}.items`, times: inside, uncorrelated: lost });
    }
    if (additional !== undefined && additional !== 'any') {
      const at = `${path}.additionalProperties`;
      this.visit(additional, { path: at, times: inside, uncorrelated });
    }
  }

  /** Errors about the total cost of all rules. */
  totalErrors(path: string): FieldError[] {
    const total = this.#costs.reduce((sum, { cost }) => sum + cost, 0);
    if (total <= SCHEMA_COST_MAX) return [];
    const part =
      'contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema';
    const costliest = this.#costs
      .filter(({ cost }) => cost >= LISTED_COST_MIN)
      .sort((a, b) => b.cost - a.cost);
    const whole = 'x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema';
    return [
      ...costliest.slice(0, COSTLIEST_MAX).map(({ path: at }) => forbidden(at, part)),
      forbidden(path, tooCostly(whole, total / SCHEMA_COST_MAX)),
    ];
  }

  #rules(node: SchemaNode, position: Position): void {
    const all = `${position.path}.x-kubernetes-validations`;
    const self = selfType(this.#root, node);
    if (self === undefined) {
      this.errors.push({ type: 'InternalError', field: all, detail: UNTYPED });
      return;
    }
    for (const [index, rule] of node.rules.entries()) {
      const path = `${all}[${index}]`;
      const times = position.times ?? timesMax(node);
      const globals = this.#expression(rule, 'rule', { self, path, times });
      if (globals !== undefined && (rule.messageExpression ?? '') !== '') {
        // A messageExpression is evaluated for one failure at a time.
        this.#expression(rule, 'messageExpression', { self, path, times: 1 });
      }
      const usesOldSelf = globals?.includes('oldSelf') ?? false;
      if (usesOldSelf && position.uncorrelated !== undefined) {
        const detail = `oldSelf cannot be used on the uncorrelatable portion of the schema within ${position.uncorrelated}`;
        this.errors.push(invalid(`${path}.rule`, rule.rule, detail));
      } else if (!usesOldSelf && rule.optionalOldSelf !== undefined) {
        const detail = 'may not be set if oldSelf is not used in rule';
        this.errors.push(invalid(`${path}.optionalOldSelf`, rule.optionalOldSelf, detail));
      }
      if (
        (rule.fieldPath ?? '') !== '' &&
        resolveFieldPath(node, rule.fieldPath ?? '') === undefined
      ) {
        this.errors.push(invalid(`${path}.fieldPath`, rule.fieldPath, 'must be a valid path'));
      }
    }
  }

  /** Validates one expression of a rule. Returns the variables that it names, if it compiles. */
  #expression(
    rule: ValidationRule,
    field: keyof typeof WORDS,
    { self, path, times }: { self: Type; path: string; times: number },
  ): readonly string[] | undefined {
    const { type, compilation, expression, program } = WORDS[field];
    const refuse = (detail: string): undefined => {
      this.errors.push(invalid(`${path}.${field}`, asGoPrints(rule), detail));
    };
    const found = analyze(rule[field] ?? '', ruleEnvironment(self, rule));
    if (found.issues !== undefined) return refuse(`${compilation} failed: ${found.issues}`);
    if (found.type.name !== type) return refuse(`${expression} must evaluate to a ${type}`);
    if (found.constantError !== undefined) {
      return refuse(`${program} instantiation failed: ${found.constantError}`);
    }
    this.#addCost(`${path}.${field}`, `estimated ${field} cost`, found.estimate(self) * times);
    return found.globals;
  }

  #addCost(path: string, what: string, cost: number): void {
    this.#costs.push({ path, cost });
    if (cost > RULE_COST_MAX) {
      this.errors.push(forbidden(path, tooCostly(what, cost / RULE_COST_MAX)));
    }
  }
}

function asGoPrints(rule: ValidationRule): object {
  return {
    Rule: rule.rule,
    Message: rule.message ?? '',
    MessageExpression: rule.messageExpression ?? '',
    Reason: rule.reason ?? null,
    FieldPath: rule.fieldPath ?? '',
    OptionalOldSelf: rule.optionalOldSelf ?? null,
  };
}

function tooCostly(what: string, factor: number): string {
  const by = factor > 100 ? 'more than 100' : factor.toFixed(factor < 1.5 ? 6 : 1);
  return `${what} exceeds budget by factor of ${by}x (try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared)`;
}
