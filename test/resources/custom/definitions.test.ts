/** Validation of CustomResourceDefinitions, with its messages. */

import t from 'tap';
import { unknownFormats } from '../../../src/resources/apiextensions/schema-rules.ts';
import {
  approvalErrors,
  validateDefinition,
} from '../../../src/resources/apiextensions/validate.ts';
import { fieldErrorText } from '../../../src/resources/common/field-errors.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionVersion,
  JSONSchemaProps,
} from '../../../src/resources/generated/kinds.ts';

/** Where failures of a schema are named that all versions have. */
const AT = 'spec.validation.openAPIV3Schema';

function definition(
  schema: JSONSchemaProps,
  version: Partial<CustomResourceDefinitionVersion> = {},
): CustomResourceDefinition {
  return {
    metadata: { name: 'tests.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Cluster',
      names: { plural: 'tests', singular: 'test', kind: 'Test', listKind: 'TestList' },
      versions: [
        {
          name: 'v1',
          served: true,
          storage: true,
          schema: { openAPIV3Schema: schema },
          ...version,
        },
      ],
    },
    status: { storedVersions: ['v1'] },
  };
}

const OBJECT = { type: 'object' };
const of = (a: JSONSchemaProps) => definition({ type: 'object', properties: { a } });

t.test('definitions: schemas must be structural', async (t) => {
  const cases: readonly [CustomResourceDefinition, string | undefined][] = [
    [definition(OBJECT), undefined],
    [definition({}), `${AT}.type: Required value: must not be empty at the root`],
    [
      of({}),
      `${AT}.properties[a].type: Required value: must not be empty for specified object fields`,
    ],
    [of({ 'x-kubernetes-preserve-unknown-fields': true }), undefined],
    [of({ type: 'array' }), `${AT}.properties[a].items: Required value: must be specified`],
    [
      of({ type: 'string', anyOf: [{ type: 'string' }] }),
      `${AT}.properties[a].anyOf[0].type: Forbidden: must be empty to be structural`,
    ],
    [
      of({ 'x-kubernetes-int-or-string': true, anyOf: [{ type: 'integer' }, { type: 'string' }] }),
      undefined,
    ],
    [
      of({ type: 'string', uniqueItems: true }),
      `${AT}.properties[a].uniqueItems: Forbidden: uniqueItems cannot be set to true since the runtime complexity becomes quadratic`,
    ],
    [
      of({ type: 'string', $ref: '#/x' }),
      `${AT}.properties[a].$ref: Forbidden: $ref is not supported`,
    ],
    [of({ type: 'integer', default: 'x' }), `${AT}.properties[a].default: Invalid value: "string"`],
    [
      of({ type: 'object', default: { b: 1 } }),
      `${AT}.properties[a].default: Invalid value: {"b":1}: must not have unknown fields`,
    ],
    [
      of({ type: 'string', pattern: '(' }),
      `${AT}.properties[a].pattern: Invalid value: "(": must be a valid regular expression`,
    ],
    [
      of({ type: 'array', items: OBJECT, 'x-kubernetes-list-type': 'map' }),
      `${AT}.properties[a].x-kubernetes-list-map-keys: Required value: must not be empty if x-kubernetes-list-type is map`,
    ],
    [
      of({
        type: 'array',
        items: {
          ...OBJECT,
          required: ['k'],
          properties: { k: { type: 'string', nullable: true } },
        },
        'x-kubernetes-list-type': 'map',
        'x-kubernetes-list-map-keys': ['k'],
      }),
      `${AT}.properties[a].items.properties[k].nullable: Forbidden: this property is in x-kubernetes-list-map-keys, so it cannot be nullable`,
    ],
    [
      of({ ...OBJECT, 'x-kubernetes-embedded-resource': true }),
      `${AT}.properties[a].properties: Required value: must not be empty if x-kubernetes-embedded-resource is true`,
    ],
    [
      of({
        ...OBJECT,
        'x-kubernetes-embedded-resource': true,
        'x-kubernetes-preserve-unknown-fields': true,
        default: { apiVersion: 'v1' },
      }),
      `${AT}.properties[a].default.kind: Required value`,
    ],
    [
      of({ type: 'integer', default: 1, 'x-kubernetes-validations': [{ rule: 'self > 3' }] }),
      `${AT}.properties[a].default: Invalid value: "integer": failed rule: self > 3`,
    ],
  ];
  for (const [given, wanted] of cases) {
    const texts = validateDefinition(given).map(fieldErrorText);
    if (wanted === undefined) t.same(texts, []);
    else
      t.ok(
        texts.some((text) => text.startsWith(wanted)),
        `${wanted} in ${texts.join('\n')}`,
      );
  }
});

t.test('definitions: names, versions and paths must be consistent', async (t) => {
  const good = definition(OBJECT);
  const { spec } = good;
  const [version] = spec.versions;
  const cases: readonly [CustomResourceDefinition, string][] = [
    [
      { ...good, metadata: { name: 'x.example.com' } },
      'metadata.name: Invalid value: "x.example.com": must be spec.names.plural+"."+spec.group',
    ],
    [
      { ...good, spec: { ...spec, group: 'example' } },
      'spec.group: Invalid value: "example": should be a domain with at least one dot',
    ],
    [
      { ...good, spec: { ...spec, scope: 'x' } },
      'spec.scope: Unsupported value: "x": supported values: "Cluster", "Namespaced"',
    ],
    [
      { ...good, metadata: { name: 'tests.x.k8s.io' }, spec: { ...spec, group: 'x.k8s.io' } },
      'metadata.annotations[api-approved.kubernetes.io]: Required value: protected groups must have',
    ],
    [definition(OBJECT, { storage: false }), 'spec.versions: Invalid value: '],
    [
      definition(OBJECT, { schema: undefined }),
      'spec.versions[0].schema.openAPIV3Schema: Required value',
    ],
    [definition(OBJECT, { name: 'V1' }), 'spec.versions[0].name: Invalid value: "V1"'],
    [
      definition(OBJECT, {
        subresources: { scale: { specReplicasPath: '.x', statusReplicasPath: '.status.x' } },
      }),
      'spec.subresources.scale.specReplicasPath: Invalid value: ".x": should be a json path under .spec',
    ],
    [
      definition(OBJECT, {
        additionalPrinterColumns: [{ name: 'A', type: 'text', jsonPath: '.a' }],
      }),
      'spec.additionalPrinterColumns[0].type: Invalid value: "text": must be one of boolean,date,integer,number,string',
    ],
    [
      definition(OBJECT, { selectableFields: [{ jsonPath: '.spec.a' }] }),
      'spec.selectableFields[0].jsonPath: Invalid value: ".spec.a": is an invalid path',
    ],
    [
      { ...good, status: { storedVersions: ['v0', 'v1'] } },
      'status.storedVersions[0]: Invalid value: "v0": missing from spec.versions; v0 was previously a storage version',
    ],
    [
      { ...good, spec: { ...spec, conversion: { strategy: 'Webhook' } } },
      'spec.conversion.webhookClientConfig: Required value: required when strategy is set to Webhook',
    ],
  ];
  t.ok(version);
  for (const [given, wanted] of cases) {
    const texts = [...validateDefinition(given), ...approvalErrors(given)].map(fieldErrorText);
    t.ok(
      texts.some((text) => text.startsWith(wanted)),
      `${wanted} in ${texts.join('\n')}`,
    );
  }
});

t.test('definitions: errors in shared fields name the path above the versions', async (t) => {
  const wrong = { subresources: { scale: { specReplicasPath: 'x', statusReplicasPath: '' } } };
  const good = definition(OBJECT, wrong);
  const [first] = good.spec.versions;
  if (first === undefined) throw new Error('the definition has a version');
  const text = { type: 'object', properties: { a: { type: 'text' } } };
  const second = { ...first, name: 'v2', storage: false, schema: { openAPIV3Schema: text } };
  const two = { ...good, spec: { ...good.spec, versions: [first, second] } };
  t.same(validateDefinition(two).map(fieldErrorText), [
    'spec.versions[1].schema.openAPIV3Schema.properties[a].type: Unsupported value: "text": supported values: "array", "boolean", "integer", "number", "object", "string"',
    'spec.subresources.scale.specReplicasPath: Invalid value: "x": must be a simple json path starting with .',
    'spec.subresources.scale.statusReplicasPath: Required value',
  ]);
});

t.test('definitions: with a status subresource the root schema is plain', async (t) => {
  const texts = (schema: JSONSchemaProps, subresources = {}) =>
    validateDefinition(definition(schema, { subresources })).map(fieldErrorText);
  const limited = { ...OBJECT, maxProperties: 9 };
  t.same(texts(limited), []);
  const [text = '', ...others] = texts(limited, { status: {} });
  t.match(text, /only \[Description Type .* XValidations\] fields are allowed at the root/);
  t.same(others, []);
  t.same(texts({ ...OBJECT, description: 'x', nullable: false }, { status: {} }), []);
});

t.test('definitions: unknown formats cause one warning', async (t) => {
  const [a, b, c] = ['odd', 'odd', 'date'].map((format) => ({ type: 'string', format }));
  const schema = { ...OBJECT, properties: { a, b, c } } as JSONSchemaProps;
  t.same(unknownFormats(definition(schema)), ['unrecognized format "odd"']);
});
