/** Kinds that configure the cluster: priorities, runtimes, flow control, admission, other APIs. */
import t from 'tap';
import {
  MANDATORY_LEVELS,
  MANDATORY_SCHEMAS,
  SUGGESTED_LEVELS,
  SUGGESTED_SCHEMAS,
} from '../../../src/resources/flowcontrol/mandatory.ts';
import type {
  PriorityLevelConfiguration,
  ValidatingWebhookConfiguration,
} from '../../../src/resources/generated/kinds.ts';
import { admit, kindOf, updateErrors, withAt } from '../support.ts';

function object(apiVersion: string, kind: string, rest: object, name = 'x') {
  return { apiVersion, kind, metadata: { name }, ...rest };
}

t.test('priority class: system names are reserved, and values immutable', async (t) => {
  const apiVersion = 'scheduling.k8s.io/v1';
  const made = admit(object(apiVersion, 'PriorityClass', { value: 5 }));
  t.same(made.errors, []);
  t.same(made.kind.cells(made.object, 0), ['x', 5, false, '<unknown>', 'PreemptLowerPriority']);
  t.same(admit(object(apiVersion, 'PriorityClass', { value: 2e9 })).errors, [
    'value: Forbidden: maximum allowed value of a user defined priority is 1000000000',
  ]);
  t.same(admit(object(apiVersion, 'PriorityClass', { value: 5 }, 'system-mine')).errors, [
    "metadata.name: Forbidden: priority class names with 'system-' prefix are reserved for system use only. error: system-mine is not a known system priority class",
  ]);
  t.same(updateErrors(made.kind, withAt(made.object, 'value', 6), made.object), [
    'value: Forbidden: may not be changed in an update.',
  ]);
});

t.test('runtime class: the handler is an immutable DNS label', async (t) => {
  const made = admit(object('node.k8s.io/v1', 'RuntimeClass', { handler: 'runsc' }));
  t.same(made.errors, []);
  t.match(admit(object('node.k8s.io/v1', 'RuntimeClass', { handler: 'Not Good' })).errors, [
    /^handler: Invalid value: "Not Good": a lowercase RFC 1123 label/,
  ]);
  t.same(updateErrors(made.kind, withAt(made.object, 'handler', 'runc'), made.object), [
    'handler: Invalid value: "runc": field is immutable',
  ]);
});

t.test('flow control: the default objects are valid', async (t) => {
  const apiVersion = 'flowcontrol.apiserver.k8s.io/v1';
  const kinds = {
    PriorityLevelConfiguration: { ...MANDATORY_LEVELS, ...SUGGESTED_LEVELS },
    FlowSchema: { ...MANDATORY_SCHEMAS, ...SUGGESTED_SCHEMAS },
  };
  for (const [kind, specs] of Object.entries(kinds)) {
    for (const [name, spec] of Object.entries(specs)) {
      t.same(admit(object(apiVersion, kind, { spec }, name)).errors, [], `${kind} ${name}`);
    }
  }
  const spec = { ...MANDATORY_SCHEMAS['catch-all'], matchingPrecedence: 9 };
  t.match(admit(object(apiVersion, 'FlowSchema', { spec }, 'catch-all')).errors, [
    /^spec: Invalid value: .*: spec of 'catch-all' must equal the fixed value$/,
  ]);
});

t.test('priority level: shares have another name and default in older versions', async (t) => {
  const apiVersion = 'flowcontrol.apiserver.k8s.io/v1beta2';
  const limited = { assuredConcurrencyShares: 7, limitResponse: { type: 'Queue', queuing: {} } };
  const old = object(apiVersion, 'PriorityLevelConfiguration', {
    spec: { type: 'Limited', limited },
  });
  const made = admit(old);
  t.same(made.errors, []);
  t.same((made.object as PriorityLevelConfiguration).spec.limited, {
    nominalConcurrencyShares: 7,
    lendablePercent: 0,
    limitResponse: {
      type: 'Queue',
      queuing: { queues: 64, handSize: 8, queueLengthLimit: 50 },
    },
  });
  const shown = kindOf(old)?.served?.fromStorage(made.object);
  t.match(shown, { spec: { limited: { assuredConcurrencyShares: 7 } } });
  const wide = withAt(made.object, 'spec.limited.limitResponse.queuing', {
    queues: 1000,
    handSize: 10,
  });
  t.match(admit(wide).errors, [/required entropy bits of deckSize 1000 and handSize 10/]);
});

t.test('webhooks: the default timeout depends on the version', async (t) => {
  const hook = {
    name: 'a.example.com',
    clientConfig: { service: { name: 'a', namespace: 'b' } },
    rules: [{ operations: ['*'], apiGroups: [''], apiVersions: ['v1'], resources: ['pods'] }],
  };
  const kind = 'ValidatingWebhookConfiguration';
  const old = admit(object('admissionregistration.k8s.io/v1beta1', kind, { webhooks: [hook] }));
  t.same(old.errors, []);
  t.match((old.object as ValidatingWebhookConfiguration).webhooks, [
    {
      failurePolicy: 'Ignore',
      matchPolicy: 'Exact',
      timeoutSeconds: 30,
      sideEffects: 'Unknown',
      rules: [{ scope: '*' }],
      clientConfig: { service: { port: 443 } },
    },
  ]);
  const bare = object('admissionregistration.k8s.io/v1', kind, { webhooks: [hook] });
  t.same(admit(bare).errors, [
    'webhooks[0].sideEffects: Required value: must specify one of None, NoneOnDryRun',
    'webhooks[0].admissionReviewVersions: Required value: must specify one of v1, v1beta1',
  ]);
  const full = { ...hook, sideEffects: 'None', admissionReviewVersions: ['v1'] };
  const made = admit({ ...bare, webhooks: [full] });
  t.same(made.errors, []);
  t.match(made.object, { webhooks: [{ failurePolicy: 'Fail', timeoutSeconds: 10 }] });
  const insecure = { ...full, clientConfig: { url: 'http://a.b/c?d' }, name: 'short' };
  t.same(admit({ ...bare, webhooks: [insecure] }).errors, [
    'webhooks[0].name: Invalid value: "short": should be a domain with at least three segments separated by dots',
    `webhooks[0].clientConfig.url: Invalid value: "http": 'https' is the only allowed URL scheme; desired format: https://host[/path]`,
    'webhooks[0].clientConfig.url: Invalid value: "d": query parameters are not permitted in the URL',
  ]);
});

t.test('admission policy: validates match constraints and expressions', async (t) => {
  const apiVersion = 'admissionregistration.k8s.io/v1';
  const rule = {
    operations: ['CREATE'],
    apiGroups: ['apps'],
    apiVersions: ['v1'],
    resources: ['deployments'],
  };
  const spec = {
    matchConstraints: { resourceRules: [rule] },
    validations: [{ expression: 'object.spec.replicas <= 5' }],
  };
  const made = admit(object(apiVersion, 'ValidatingAdmissionPolicy', { spec }));
  t.same(made.errors, []);
  t.same(made.kind.cells(made.object, 0).slice(1, 3), [1, '<unset>']);
  t.same(admit(object(apiVersion, 'ValidatingAdmissionPolicy', { spec: {} })).errors, [
    'spec.matchConstraints: Required value',
    'spec.validations: Required value: validations or auditAnnotations must contain at least one item',
    'spec.auditAnnotations: Required value: validations or auditAnnotations must contain at least one item',
  ]);
  const binding = { policyName: 'x', validationActions: ['Deny', 'Warn'] };
  t.match(admit(object(apiVersion, 'ValidatingAdmissionPolicyBinding', { spec: binding })).errors, [
    /^spec.validationActions: Invalid value: .*: must not contain both Deny and Warn/,
  ]);
});

t.test('api service: is named after its group version; local ones are available', async (t) => {
  const apiVersion = 'apiregistration.k8s.io/v1';
  const spec = { group: 'apps', version: 'v1', groupPriorityMinimum: 17_800, versionPriority: 15 };
  const made = admit(object(apiVersion, 'APIService', { spec }, 'v1.apps'));
  t.same(made.errors, []);
  t.same(made.kind.cells(made.object, 0).slice(0, 3), ['v1.apps', 'Local', 'True']);
  t.same(admit(object(apiVersion, 'APIService', { spec })).errors, [
    'metadata.name: Invalid value: "x": must be `spec.version+"."+spec.group`: "v1.apps"',
  ]);
});
