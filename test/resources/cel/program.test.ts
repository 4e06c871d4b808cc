/** Expressions that are cheap by their cost but long in time or large in memory. */

import t from 'tap';
import { withinBudget } from '../../../src/lib/event-loop/work-budget.ts';
import { compileValidations } from '../../../src/resources/admissionregistration/policy-evaluation.ts';
import { fromJson, JsonMap } from '../../../src/resources/cel/json.ts';
import { analyze, compile } from '../../../src/resources/cel/program.ts';
import { DYN } from '../../../src/resources/cel/types.ts';
import type { ValidatingAdmissionPolicy } from '../../../src/resources/generated/kinds.ts';

const environment = { variables: { text: DYN } };
const variables = new JsonMap({ text: '1'.repeat(100_000) }, fromJson);
const nested = (step: string) => `[dyn([1])]${`.map(x, dyn(${step}))`.repeat(50)}`;

/** Under a budget that ends at the twentieth look at the clock. */
function outcomeOf(work: () => unknown): string {
  let looks = 0;
  return withinBudget(work, () => ++looks > 20).kind;
}

t.test('cel: long evaluations leave the event loop', async (t) => {
  const tree = nested('[x, x]');
  const expressions = [
    nested('x + x'),
    `${tree} == ${tree} || true`,
    `'%s'.format(${tree})`,
    `${tree}.indexOf(1)`,
    'text.indexOf(text)',
    "text.replace('1', '1234567890123456')",
    ...['int', 'duration', 'quantity', 'semver', 'url', 'ip'].map((name) => `${name}(text)`),
  ];
  for (const expression of expressions) {
    const { run } = compile(expression, environment);
    t.not(
      outcomeOf(() => run(variables)),
      'done',
      expression.slice(-40),
    );
  }
  t.equal(
    outcomeOf(() => compile('size(text)', environment).run(variables)),
    'done',
  );
});

t.test('cel: checks of exponential size leave the event loop', async (t) => {
  for (const expression of [
    `[1]${'.map(x, {x: x})'.repeat(50)}`,
    `text${'.optMap(x, x)'.repeat(50)}`,
  ]) {
    t.not(
      outcomeOf(() => analyze(expression, environment)),
      'done',
    );
  }
});

t.test('cel: depth and sizes are limited', async (t) => {
  const issues = (expression: string) => analyze(expression, environment).issues;
  t.match(issues('('.repeat(300)), /recursion limit exceeded: 250/);
  t.match(issues(`${'1+'.repeat(300)}1`), /max recursion depth exceeded/);
  t.match(issues(' '.repeat(100_001)), /code point size exceeds limit/);
  t.equal(issues(`${'true&&'.repeat(300)}true`), undefined);
  t.match(compile("text.replace('', text)", environment).run(variables).error, /not be longer/);
});

t.test('cel: the expressions of a policy share a budget, and a variable counts once', async (t) => {
  const costly = 'object.contains(object)';
  const violations = (expression: string) => {
    const spec = {
      variables: [
        { name: 'costly', expression: costly },
        { name: 'loop', expression: 'dyn(variables).loop' },
      ],
      validations: Array.from({ length: 15 }, () => ({ expression })),
    };
    const facts = { object: 'a'.repeat(9_000), oldObject: null, request: {} };
    return compileValidations({ spec } as ValidatingAdmissionPolicy)(facts).map(
      ({ message }) => message,
    );
  };
  t.match(violations(costly).join(), /^validation failed due to running out of cost budget/);
  t.strictSame(violations('variables.costly'), []);
  t.match(violations('variables.loop')[0], /depends on itself/);
});
