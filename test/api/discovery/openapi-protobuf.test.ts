/** OpenAPI version 3 in protobuf, read back by the numbers of gnostic's OpenAPIv3.proto. */

import t from 'tap';
import { fixedKinds, KindCatalog } from '../../../src/api/discovery/catalog.ts';
import { OpenApiDocuments } from '../../../src/api/openapi/documents.ts';
import { encodeV3 } from '../../../src/api/openapi/v3-protobuf.ts';
import { WIRE, WireReader } from '../../../src/lib/protobuf.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import { startServer } from '../http/harness.ts';

/**
 * Fields by message: number, name and type. `*` repeats; `%` is a map, whose messages are named pairs; `=` stands for its
 * parent, as one of several forms does.
 */
const MESSAGES: Readonly<Record<string, string>> = {
  Document: '1 openapi string|2 info Info|4 paths Paths|5 components Components',
  Info: '1 title string|6 version string',
  Paths: '1 = %PathItem',
  Components: '1 schemas Schemas|7 securitySchemes SecuritySchemes',
  Schemas: '1 = %SchemaOrReference',
  SecuritySchemes: '1 = %SecuritySchemeOrReference',
  SecuritySchemeOrReference: '1 = SecurityScheme',
  SecurityScheme: '1 type string|2 description string|3 name string|4 in string',
  PathItem:
    '4 get Operation|5 put Operation|6 post Operation|7 delete Operation|10 patch Operation|13 parameters *ParameterOrReference',
  Operation:
    '1 tags *string|3 description string|6 parameters *ParameterOrReference|7 requestBody BodyOrReference|8 responses Responses|13 = %Any',
  ParameterOrReference: '1 = Parameter',
  Parameter:
    '1 name string|2 in string|3 description string|4 required bool|10 schema SchemaOrReference',
  BodyOrReference: '1 = Body',
  Body: '2 content MediaTypes',
  Responses: '2 = %ResponseOrReference',
  ResponseOrReference: '1 = Response',
  Response: '1 description string|3 content MediaTypes',
  MediaTypes: '1 = %MediaType',
  MediaType: '1 schema SchemaOrReference',
  SchemaOrReference: '1 = Schema|2 = Reference',
  Reference: '1 $ref string',
  Schema:
    '1 nullable bool|7 example Any|9 title string|10 multipleOf double|11 maximum double|12 exclusiveMaximum bool|13 minimum double|15 maxLength int|17 pattern string|18 maxItems int|19 minItems int|21 maxProperties int|23 required *string|24 enum *Any|25 type string|26 allOf *SchemaOrReference|27 oneOf *SchemaOrReference|28 anyOf *SchemaOrReference|29 not Schema|30 items Items|31 properties Schemas|32 additionalProperties Additional|33 default Default|34 description string|35 format string|36 = %Any',
  Items: '1 = SchemaOrReference',
  Additional: '1 = SchemaOrReference|2 = bool',
  Default: '1 = double|2 = bool|3 = string',
  Any: '2 = yaml',
};

function decode(message: string, bytes: Buffer): unknown {
  const fields = new Map(
    (MESSAGES[message] ?? '').split('|').map((field) => {
      const [number, name = '', type = ''] = field.split(' ');
      return [Number(number), { name, type }] as const;
    }),
  );
  const reader = new WireReader(bytes);
  const object: Record<string, unknown> = {};
  while (!reader.done) {
    const { number, wire } = reader.tag();
    const field = fields.get(number);
    if (field === undefined) throw new Error(`${message} has no field ${number}`);
    const { name, type } = field;
    if (type.startsWith('%')) {
      const [key, value] = pair(type.slice(1), reader.bytes());
      object[key] = value;
      continue;
    }
    const value = read(reader, wire, type.replace('*', ''));
    if (name === '=') return value;
    if (type.startsWith('*')) object[name] = [...((object[name] ?? []) as unknown[]), value];
    else object[name] = value;
  }
  return object;
}

function pair(type: string, bytes: Buffer): readonly [string, unknown] {
  const reader = new WireReader(bytes);
  reader.tag();
  const key = reader.bytes().toString();
  reader.tag();
  return [key, decode(type, reader.bytes())];
}

function read(reader: WireReader, wire: number, type: string): unknown {
  if (wire === WIRE.varint) return type === 'bool' ? reader.varint() === 1 : reader.varint();
  if (wire === WIRE.fixed64) return reader.double();
  const bytes = reader.bytes();
  if (type === 'string') return bytes.toString();
  return type === 'yaml' ? JSON.parse(bytes.toString()) : decode(type, bytes);
}

/** Protobuf does not distinguish an empty list from an absent one. */
function withoutEmpty(_key: string, value: unknown): unknown {
  return Array.isArray(value) && value.length === 0 ? undefined : value;
}

t.test('openapi: version 3 is equal in protobuf and JSON, for every group', async (t) => {
  const documents = new OpenApiDocuments(new KindCatalog(fixedKinds(allKinds)), '0');
  const names = Object.keys(JSON.parse((await documents.index()).bytes.toString()).paths);
  t.ok(names.length > 20);
  for (const name of names) {
    const document = JSON.parse(
      (await documents.groupVersion(name))?.bytes.toString() ?? '',
      withoutEmpty,
    );
    t.strictSame(decode('Document', encodeV3(document)), document, name);
  }
});

t.test('openapi: schemas of custom resources in protobuf', async (t) => {
  const text = { type: 'string' };
  const schema = {
    type: 'object',
    title: 'Thing',
    nullable: true,
    properties: {
      name: { ...text, enum: ['a', 'b'], default: 'a', maxLength: 3, pattern: '^.$', example: 'b' },
      share: { type: 'number', minimum: 0.5, maximum: 2, exclusiveMaximum: true, default: 1 },
      list: { type: 'array', items: text, minItems: 1, maxItems: 2 },
      open: { type: 'object', additionalProperties: true, maxProperties: 4 },
      map: { type: 'object', additionalProperties: text },
      on: { type: 'boolean', default: false },
    },
    anyOf: [{ required: ['name'] }, { not: { required: ['list'] } }],
    'x-kubernetes-validations': [{ rule: 'self.on' }],
  };
  const components = { schemas: { Thing: schema }, securitySchemes: {} };
  const document = { openapi: '3.0.0', info: {}, paths: {}, components };
  t.strictSame(decode('Document', encodeV3(document)), document);
});

t.test('openapi: protobuf is served under both media types', async (t) => {
  const server = await startServer(t);
  const current = 'application/com.github.proto-openapi.spec.v3.v1.0+protobuf';
  const path = '/openapi/v3/apis/apps/v1';
  for (const accept of [current, current.replace('.v1.0', '@v1.0')]) {
    const answer = await server.ask(path, { headers: { accept } });
    t.match(answer, { code: 200, headers: { 'content-type': current } }, accept);
    const held = { accept, 'if-none-match': String(answer.headers['etag']) };
    t.equal((await server.ask(path, { headers: held })).code, 304);
  }
  const index = await server.ask('/openapi/v3', { headers: { accept: current } });
  t.ok(index.body.paths['apis/apps/v1'], 'the index is JSON');
  t.equal((await server.ask(path, { headers: { accept: 'text/html' } })).code, 406);
});
