/** Protobuf bodies, as Go's clients write them. */

import { readFileSync } from 'node:fs';
import t from 'tap';
import { decodeProtobuf, schemaName } from '../../../src/api/protobuf/decode.ts';
import { encodeMessage } from '../../../src/api/protobuf/encode.ts';
import { encodeProtobuf } from '../../../src/api/protobuf/envelope.ts';
import { durationNanos, durationText } from '../../../src/api/protobuf/forms.ts';
import messageTable from '../../../src/api/protobuf/messages.generated.json' with { type: 'json' };
import {
  INLINE,
  type Message,
  messageNamed,
  messageOfKind,
} from '../../../src/api/protobuf/messages.ts';
import { keepsZero } from '../../../src/resources/common/pointers.ts';
import { schemaTable } from '../../../src/resources/common/schema.ts';

/** Bytes of the wire format, written out by hand. */
const varint = (value: number): number[] =>
  value < 0x80 ? [value] : [(value & 0x7f) | 0x80, ...varint(Math.floor(value / 128))];
const bytes = (number: number, content: readonly number[] | string): number[] => {
  const data = typeof content === 'string' ? [...Buffer.from(content)] : content;
  return [...varint(number * 8 + 2), ...varint(data.length), ...data];
};
const whole = (number: number, value: number): number[] => [
  ...varint(number * 8),
  ...varint(value),
];
const body = (apiVersion: string, kind: string, raw: readonly number[]): Buffer =>
  Buffer.from([
    ...[0x6b, 0x38, 0x73, 0],
    ...bytes(1, [...bytes(1, apiVersion), ...bytes(2, kind)]),
    ...bytes(2, raw),
    ...bytes(3, ''),
    ...bytes(4, ''),
  ]);

t.test('protobuf: a config map with maps, bytes and an unset time', async (t) => {
  const meta = bytes(1, [
    ...bytes(1, 'a'),
    ...bytes(2, ''),
    ...bytes(8, []),
    ...bytes(11, [...bytes(1, 'k'), ...bytes(2, 'v')]),
  ]);
  const raw = [
    ...meta,
    ...bytes(2, [...bytes(1, 'x'), ...bytes(2, 'y')]),
    ...bytes(2, [...bytes(1, '__proto__'), ...bytes(2, 'z')]),
    ...bytes(3, [...bytes(1, 'bin'), ...bytes(2, [0, 255])]),
    ...whole(4, 0),
  ];
  const object = decodeProtobuf(body('v1', 'ConfigMap', raw));
  t.equal(
    JSON.stringify(object),
    '{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"a","labels":{"k":"v"}},"data":{"x":"y","__proto__":"z"},"binaryData":{"bin":"AP8="},"immutable":false}',
  );
});

t.test('protobuf: zeros are kept only in optional fields', async (t) => {
  const spec = bytes(2, [...whole(1, 0), ...bytes(2, []), ...whole(5, 0), ...whole(7, 0)]);
  const object = decodeProtobuf(body('apps/v1', 'Deployment', spec));
  t.strictSame((object as { spec: object }).spec, { replicas: 0, selector: {} });
});

t.test('protobuf: kept zeros depend on group and message', async (t) => {
  const keeps = (message: string, field: string) => keepsZero(`io.k8s.api.${message}`, field);
  t.ok(keeps('apps.v1.DeploymentSpec', 'replicas'));
  t.notOk(keeps('apps.v1.DeploymentStatus', 'replicas'));
  t.ok(keeps('discovery.v1.EndpointPort', 'name'), 'an empty name is a name');
  t.notOk(keeps('core.v1.EndpointPort', 'name'), 'there it is no name');
  t.ok(keeps('core.v1.PersistentVolumeClaimSpec', 'storageClassName'), 'empty: no class at all');
});

t.test('protobuf: embedded structs, quantities and IntOrString', async (t) => {
  const limits = bytes(1, [...bytes(1, 'cpu'), ...bytes(2, bytes(1, '100m'))]);
  const tcp = bytes(3, bytes(1, [...whole(1, 1), ...whole(2, 0), ...bytes(3, 'http')]));
  const container = [
    ...bytes(1, 'c'),
    ...bytes(8, limits),
    ...bytes(10, [...bytes(1, tcp), ...whole(3, 5)]),
  ];
  const volume = [...bytes(1, 'data'), ...bytes(2, bytes(2, []))];
  const object = decodeProtobuf(
    body('v1', 'Pod', bytes(2, [...bytes(1, volume), ...bytes(2, container)])),
  );
  t.same(object, {
    kind: 'Pod',
    apiVersion: 'v1',
    spec: {
      volumes: [{ name: 'data', emptyDir: {} }],
      containers: [
        {
          name: 'c',
          resources: { limits: { cpu: '100m' } },
          livenessProbe: { tcpSocket: { port: 'http' }, timeoutSeconds: 5 },
        },
      ],
    },
  });
});

t.test('protobuf: malformed bytes are refused with a message', async (t) => {
  const refused = (bytes: Buffer, message: RegExp) =>
    t.throws(() => decodeProtobuf(bytes), { name: 'WireError', message });
  refused(Buffer.from('{}'), /does not appear to be a protobuf message/);
  refused(body('v1', 'Nosuch', []), /no kind "Nosuch" is registered for version "v1"/);
  refused(body('v1', 'ConfigMap', [0x0a, 0x7f]), /unexpected EOF/);
  refused(body('v1', 'ConfigMap', [0x08, 0x01]), /wrong wireType/);
  refused(body('v1', 'ConfigMap', Array(11).fill(0xff)), /overflow/);
  let deep: number[] = [];
  for (let level = 0; level < 200; level++) deep = bytes(1, deep);
  t.doesNotThrow(() => decodeProtobuf(body('v1', 'Pod', bytes(99, deep))), 'unknown is skipped');
});

t.test('protobuf: integers of every size and sign', async (t) => {
  const minusOne = [...varint(1 * 8), ...Array(9).fill(0xff), 0x01];
  const options = decodeProtobuf(body('apps/v1', 'DeleteOptions', minusOne));
  t.match(options, { gracePeriodSeconds: -1 });
  const large = decodeProtobuf(body('v1', 'DeleteOptions', whole(1, 2 ** 40 + 5)));
  t.match(large, { gracePeriodSeconds: 2 ** 40 + 5 });
});

t.test('protobuf: the encoding is minimal, byte for byte', async (t) => {
  const bytesOf = (message: string, value: object) => [
    ...encodeMessage(`k8s.io.${message}`, value),
  ];
  const options = 'apimachinery.pkg.apis.meta.v1.DeleteOptions';
  t.same(bytesOf(options, { gracePeriodSeconds: -1 }), [8, ...Array(9).fill(0xff), 1]);
  t.same(bytesOf(options, { gracePeriodSeconds: 2 ** 40 + 5 }), whole(1, 2 ** 40 + 5));
  // Read from JSON, the largest whole number is 2^63, which would be negative.
  t.same(bytesOf(options, { gracePeriodSeconds: 2 ** 63 }), [8, ...Array(8).fill(0xff), 0x7f]);
  const long = 'ü'.repeat(20);
  t.same(
    bytesOf('api.core.v1.ConfigMap', { data: { b: long, a: '' }, binaryData: { x: 'AP8=' } }),
    [
      ...bytes(2, [...bytes(1, 'a'), ...bytes(2, '')]),
      ...bytes(2, [...bytes(1, 'b'), ...bytes(2, long)]),
      ...bytes(3, [...bytes(1, 'x'), ...bytes(2, [0, 255])]),
    ],
    'maps are sorted',
  );
  const text = 'x'.repeat(20_000);
  t.same(
    bytesOf('api.core.v1.Pod', { spec: { containers: [{ command: [text, text] }] } }),
    bytes(2, bytes(2, [...bytes(3, text), ...bytes(3, text)])),
    'lengths of several bytes, in several levels',
  );
});

t.test('protobuf: JSON schemas or other values', async (t) => {
  const openAPIV3Schema = {
    type: 'object',
    properties: {
      a: { additionalProperties: { type: 'string' }, enum: [null, 1, 'x'], default: { b: 0 } },
      b: { additionalProperties: false, items: { type: 'integer' } },
      c: { additionalItems: true, dependencies: { d: ['e'], f: { type: 'number' } } },
    },
  };
  const object = {
    kind: 'CustomResourceDefinition',
    apiVersion: 'apiextensions.k8s.io/v1beta1',
    spec: { validation: { openAPIV3Schema } },
  };
  t.strictSame(decodeProtobuf(encodeProtobuf(object) ?? Buffer.alloc(0)), object);
});

t.test('protobuf: durations are formatted as Go does', async (t) => {
  for (const [text, nanos] of [
    ['0s', 0],
    ['30s', 30e9],
    ['1m0s', 60e9],
    ['1h0m1.5s', 3601.5e9],
    ['250ms', 250e6],
    ['-2s', -2e9],
  ] as const) {
    t.equal(durationText(nanos), text);
    t.equal(durationNanos(text), nanos);
  }
  t.equal(durationNanos('.5s'), 5e8, 'a fraction needs no leading zero');
  t.equal(durationNanos('1d'), 0, 'Go knows no days');
});

t.test('protobuf: messages and schemas have the same field names', async (t) => {
  const names = (message: Message): string[] =>
    [...message.values()].flatMap(({ name, type }) => {
      if (name !== INLINE || type.kind !== 'message') return [name];
      return names(messageNamed(type.message) ?? new Map());
    });
  const messages = new Map(
    Object.keys(messageTable).map((name) => [schemaName(name), messageNamed(name)]),
  );
  let compared = 0;
  for (const [type, schema] of Object.entries(schemaTable())) {
    const message = messages.get(type);
    if (message === undefined || Object.keys(schema.fields).length === 0) continue;
    compared++;
    const known = new Set(names(message));
    const missing = Object.keys(schema.fields).filter(
      (field) => !known.has(field) && field !== 'apiVersion' && field !== 'kind',
    );
    if (missing.length > 0) t.fail(`${type} has ${missing.join(', ')}`);
  }
  t.ok(compared > 200, `${compared} compared`);
});

t.test('protobuf: kinds are found in their packages', async (t) => {
  const found = (apiVersion: string, kind: string) => messageOfKind(apiVersion, kind) ?? '';
  t.equal(found('v1', 'Pod'), 'k8s.io.api.core.v1.Pod');
  t.equal(found('rbac.authorization.k8s.io/v1', 'Role'), 'k8s.io.api.rbac.v1.Role');
  t.equal(found('extensions/v1beta1', 'Deployment'), 'k8s.io.api.extensions.v1beta1.Deployment');
  t.match(found('v1', 'DeleteOptions'), /meta\.v1\.DeleteOptions$/);
  t.equal(found('example.com/v1', 'Deployment'), '', 'a custom kind has no message');
  t.equal(found('apps.example.com/v1', 'Deployment'), '', 'whatever its group begins with');
  t.match(
    found('apiextensions.k8s.io/v1', 'CustomResourceDefinition'),
    /apiextensions\.v1\.CustomResourceDefinition$/,
  );
});

t.test("protobuf: kube-apiserver's bytes, and ours, decode to its JSON", async (t) => {
  const recorded = readFileSync(new URL('../upstream/protobuf.tsv', import.meta.url), 'utf8');
  for (const line of recorded.trimEnd().split('\n').slice(1)) {
    const [json = '', base64 = ''] = line.split('\t');
    // Go writes an unset time as null.
    const object = JSON.parse(json, (_, value) => value ?? undefined);
    for (const bytes of [Buffer.from(base64, 'base64'), encodeProtobuf(object)])
      t.strictSame(bytes && decodeProtobuf(bytes), object, object.kind);
  }
});
