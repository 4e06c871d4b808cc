/** Schemas with thousands of places: work is done for the places that a rule or an object touches, not for all. */

import t from 'tap';
import { analyze } from '../../../src/resources/cel/program.ts';
import { DYN } from '../../../src/resources/cel/types.ts';
import { fieldErrorText } from '../../../src/resources/common/field-errors.ts';
import { contentCheck } from '../../../src/resources/custom/content.ts';
import { selfType } from '../../../src/resources/custom/rules/types.ts';
import { compileSchema } from '../../../src/resources/custom/schema.ts';
import type { JSONSchemaProps } from '../../../src/resources/generated/kinds.ts';
import type { KubeObject } from '../../../src/resources/types.ts';

const RULE = 'has(self.part0) || !has(self.part1)';

/** Every place above the lowest has five more below it, called alike; `looks` counts who looks at properties. */
function tree(depth: number, looks: { count: number }): JSONSchemaProps {
  if (depth === 0) return { type: 'object', properties: { word: { type: 'string' } } };
  const parts = Array.from({ length: 5 }, (_, at) => [`part${at}`, tree(depth - 1, looks)]);
  const properties = Object.fromEntries(parts) as Record<string, JSONSchemaProps>;
  const node: JSONSchemaProps = { type: 'object', 'x-kubernetes-validations': [{ rule: RULE }] };
  return Object.defineProperty(node, 'properties', {
    enumerable: true,
    get: () => {
      looks.count += 1;
      return properties;
    },
  });
}

t.test('large schemas: a rule has the types of the fields that it names', async (t) => {
  const looks = { count: 0 };
  const root = compileSchema(tree(5, looks));
  t.ok(root.hasRules);
  looks.count = 0;
  t.equal(analyze(RULE, { variables: { self: selfType(root, root) ?? DYN } }).issues, undefined);
  t.ok(looks.count <= 5, `of 781 places with more below them: ${looks.count}`);
});

t.test('large schemas: rules are compiled for existing values only', async (t) => {
  const looks = { count: 0 };
  const schema = { type: 'object', properties: { spec: tree(5, looks) } };
  const check = contentCheck(compileSchema(schema), undefined);
  const object = (spec: unknown) => ({ metadata: { name: 'x' }, spec }) as unknown as KubeObject;
  t.same(
    check(() => [], object({ part0: { part0: {} } })),
    [],
  );
  looks.count = 0;
  const errors = check(() => [], object({ part0: { part1: {} } })).map(fieldErrorText);
  t.same(errors, [`spec.part0: Invalid value: "object": failed rule: ${RULE}`]);
  t.ok(looks.count < 100, `of 781 places with more below them: ${looks.count}`);
});
