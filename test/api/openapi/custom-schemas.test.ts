/**
 * Schemas of custom resources in version 2 of OpenAPI: old clients refuse fields that these omit.
 */

import t from 'tap';
import { customSchema } from '../../../src/api/openapi/custom-schemas.ts';
import type { JSONSchemaProps } from '../../../src/resources/generated/kinds.ts';

const KEEPS = { 'x-kubernetes-preserve-unknown-fields': true } as const;
const text: JSONSchemaProps = { type: 'string' };
const common = { apiVersion: text, kind: text, metadata: { $ref: '#/definitions/ObjectMeta' } };

t.test('openapi v2: an object that keeps unknown fields names none', async (t) => {
  const source: JSONSchemaProps = { type: 'object', properties: { spec: text }, ...KEEPS };
  t.strictSame(customSchema(source, 'v2', common), { type: 'object' });
  const v3 = customSchema(source, 'v3', common) as { properties: object };
  t.strictSame(Object.keys(v3.properties), ['spec', 'apiVersion', 'kind', 'metadata']);
});

t.test('openapi v2: an open or nullable schema has neither fields nor items', async (t) => {
  const object: JSONSchemaProps = { type: 'object', properties: { a: text }, required: ['a'] };
  const properties: Record<string, JSONSchemaProps> = {
    plain: object,
    open: { ...object, ...KEEPS },
    list: { type: 'array', items: text, ...KEEPS },
    maybe: { ...object, nullable: true },
    port: { 'x-kubernetes-int-or-string': true, anyOf: [{ type: 'integer' }, text] },
  };
  const required = ['plain', 'maybe'];
  const whole = customSchema({ type: 'object', properties, required }, 'v2', common);
  const { properties: shown, required: needed } = whole as Record<string, Record<string, unknown>>;
  t.strictSame(needed, ['plain'], 'null is as good as absent');
  t.match(shown, { plain: { type: 'object', properties: { a: text }, required: ['a'] } });
  t.strictSame(shown?.['open'], { ...KEEPS, type: 'object', required: ['a'] });
  t.strictSame(shown?.['list'], { ...KEEPS });
  t.strictSame(shown?.['maybe'], { required: ['a'] });
  t.strictSame(shown?.['port'], { 'x-kubernetes-int-or-string': true });
});
