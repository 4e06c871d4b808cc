import t from 'tap';
import { checkStructure, decodeFailure } from '../../src/resources/common/decode.ts';
import { MINIMAL_DEPLOYMENT, MINIMAL_POD, withAt } from './support.ts';

const POD = 'io.k8s.api.core.v1.Pod';
const DEPLOYMENT = 'io.k8s.api.apps.v1.Deployment';

function messages(object: unknown, schema = POD): string[] {
  return checkStructure(object, schema, { onUnknown: 'keep' }).map(({ message }) => message);
}

t.test('decode: a valid object has no problems', async (t) => {
  t.same(messages(MINIMAL_POD), []);
  t.same(messages(MINIMAL_DEPLOYMENT, DEPLOYMENT), []);
});

t.test('decode: wrong types are reported with upstream messages', async (t) => {
  const cases: [string, unknown, string][] = [
    [
      'spec.containers',
      'x',
      'json: cannot unmarshal string into Go struct field PodSpec.spec.containers of type []v1.Container',
    ],
    [
      'spec.containers.0.image',
      5,
      'json: cannot unmarshal number into Go struct field Container.spec.containers.image of type string',
    ],
    [
      'spec.hostNetwork',
      'true',
      'json: cannot unmarshal string into Go struct field PodSpec.spec.hostNetwork of type bool',
    ],
    [
      'spec.terminationGracePeriodSeconds',
      1.5,
      'json: cannot unmarshal number 1.5 into Go struct field PodSpec.spec.terminationGracePeriodSeconds of type int64',
    ],
    [
      'metadata.labels',
      { a: 1 },
      'json: cannot unmarshal number into Go struct field ObjectMeta.metadata.labels of type string',
    ],
    [
      'spec.securityContext',
      [],
      'json: cannot unmarshal array into Go struct field PodSpec.spec.securityContext of type v1.PodSecurityContext',
    ],
    [
      'spec.containers.0.resources.limits',
      { cpu: 'lots' },
      "quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'",
    ],
    [
      'metadata.creationTimestamp',
      'yesterday',
      'parsing time "yesterday" as "2006-01-02T15:04:05Z07:00": cannot parse "yesterday" as "2006"',
    ],
  ];
  for (const [path, value, message] of cases) {
    t.same(messages(withAt(MINIMAL_POD, path, value)), [message], path);
  }
  t.same(messages(withAt(MINIMAL_DEPLOYMENT, 'spec.replicas', 3_000_000_000), DEPLOYMENT), [
    'json: cannot unmarshal number 3000000000 into Go struct field DeploymentSpec.spec.replicas of type int32',
  ]);
  t.same(messages({ data: { a: 'not base64!' } }, 'io.k8s.api.core.v1.Secret'), [
    'illegal base64 data at input byte 3',
  ]);
  t.match(messages('text')[0], /cannot unmarshal string into Go value of type Pod/);
});

t.test('decode: base64 in lines is stored in one line, also at the largest size', async (t) => {
  const encoded = Buffer.alloc(1024 * 1024, 'skein').toString('base64');
  const secret = { data: { a: encoded.replace(/.{1,70}/g, '$&\n') } };
  t.strictSame(checkStructure(secret, 'io.k8s.api.core.v1.Secret'), []);
  t.ok(secret.data.a === encoded);
});

t.test('decode: the message of a 400 names the field', async (t) => {
  const bad = withAt(MINIMAL_DEPLOYMENT, 'spec.replicas', 'three');
  const problems = checkStructure(bad, DEPLOYMENT);
  t.equal(
    decodeFailure(problems),
    'json: cannot unmarshal string into Go struct field DeploymentSpec.spec.replicas of type int32',
  );
});

t.test('decode: unknown fields are found by path and dropped unless kept', async (t) => {
  const object = withAt(withAt(MINIMAL_POD, 'spec.foo', 1), 'spec.containers.0.imagee', 'x');
  const problems = checkStructure(object, POD);
  const sentences = ['unknown field "spec.containers[0].imagee"', 'unknown field "spec.foo"'];
  t.same(
    problems.map(({ message }) => message),
    sentences,
  );
  t.same(object, MINIMAL_POD, 'what nobody knows is gone');
});

t.test('decode: nulls count as absent, and quantities take their canonical form', async (t) => {
  const object = {
    metadata: { name: 'x', creationTimestamp: null, labels: { a: null } },
    spec: {
      nodeName: null,
      containers: [
        {
          name: 'c',
          resources: { limits: { cpu: 1, memory: '1024Mi' }, requests: { cpu: '0.5' } },
        },
      ],
    },
  };
  t.same(checkStructure(object, POD), []);
  t.same(object, {
    metadata: { name: 'x', labels: { a: '' } },
    spec: {
      containers: [
        {
          name: 'c',
          resources: { limits: { cpu: '1', memory: '1Gi' }, requests: { cpu: '500m' } },
        },
      ],
    },
  });
});

t.test('decode: times are stored in UTC, to the second or the microsecond', async (t) => {
  const lease = {
    metadata: { name: 'l', creationTimestamp: '2026-01-02T03:04:05.678+02:00' },
    spec: { renewTime: '2026-01-02T03:04:05.1234567Z' },
  };
  t.same(checkStructure(lease, 'io.k8s.api.coordination.v1.Lease'), []);
  t.equal(lease.metadata.creationTimestamp, '2026-01-02T01:04:05Z');
  t.equal(lease.spec.renewTime, '2026-01-02T03:04:05.123456Z');
});

t.test('decode: names that every object inherits are unknown fields like others', async (t) => {
  const object = JSON.parse('{"metadata":{"name":"x"},"constructor":1,"__proto__":{"a":1}}');
  t.same(messages(object).sort(), ['unknown field "__proto__"', 'unknown field "constructor"']);
});

t.test('decode: fields behind many unknown ones are still checked', async (t) => {
  const unknown = Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`u${at}`, at]));
  const make = (spec: object) => ({ metadata: { name: 'x' }, ...unknown, spec, more: 1 });
  const wrong = checkStructure(make({ containers: 'x' }), POD);
  t.ok(
    wrong.some(({ kind }) => kind === 'type'),
    'a wrong type is found',
  );
  const object = make({ containers: [{ name: 'c' }], nodeName: null, bogus: 1 });
  const problems = checkStructure(object, POD);
  t.equal(problems.length, 20, 'twenty are reported');
  t.same(object, { metadata: { name: 'x' }, spec: { containers: [{ name: 'c' }] } }, 'all dropped');
});

t.test('decode: a zero plain field is dropped, a zero pointer field is kept', async (t) => {
  const object = {
    metadata: { name: 'a', generateName: '' },
    spec: {
      serviceName: '',
      replicas: 0,
      minReadySeconds: 0,
      template: { spec: { containers: [{ name: '', stdin: false }], enableServiceLinks: false } },
    },
  };
  checkStructure(object, 'io.k8s.api.apps.v1.StatefulSet');
  t.match(object.spec, { replicas: 0, template: { spec: { enableServiceLinks: false } } });
  t.same(object.metadata, { name: 'a' });
  t.same(object.spec.template.spec.containers, [{ name: '' }], 'required ones stand in any case');
  const schema = { enum: ['a', null] };
  checkStructure(
    schema,
    'io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps',
  );
  t.same(schema.enum, ['a', null], 'where anything may stand, null is something');
  const budget = { metadata: { name: 'a' }, status: { disruptionsAllowed: 0 } };
  checkStructure(budget, 'io.k8s.api.policy.v1.PodDisruptionBudget');
  const counts = { disruptionsAllowed: 0, currentHealthy: 0, desiredHealthy: 0, expectedPods: 0 };
  t.same(budget.status, counts, 'as do those that Go always writes');
  t.notOk('minReadySeconds' in object.spec);
});
