import t from 'tap';
import { admit, MINIMAL_POD, withAt } from '../support.ts';

/** Validation errors of a pod whose spec has `fields` besides its container. */
function errorsOf(fields: object): readonly string[] {
  const { spec } = MINIMAL_POD;
  return admit(withAt(MINIMAL_POD, 'spec', { ...spec, ...fields })).errors;
}

t.test('pods: matchLabelKeys extend the selector, without duplicates', async (t) => {
  const topologyKey = 'zone';
  const labelSelector = { matchLabels: { a: 'b' } };
  const near = (term: object) =>
    errorsOf({
      affinity: {
        podAffinity: {
          requiredDuringSchedulingIgnoredDuringExecution: [{ topologyKey, ...term }],
        },
      },
    }).map((error) => error.replace(/^.*Execution/, ''));
  t.same(near({ labelSelector, matchLabelKeys: ['x'] }), []);
  t.same(near({ matchLabelKeys: ['x'] }), [
    '[0].matchLabelKeys: Forbidden: must not be specified when labelSelector is not set',
  ]);
  const twice = { ...labelSelector, matchExpressions: [{ key: 'a', operator: 'Exists' }] };
  t.same(near({ labelSelector: twice, matchLabelKeys: ['a'] }), [
    '[0][0]: Invalid value: "a": exists in both matchLabelKeys and labelSelector',
  ]);
});

t.test('pods: only preferred node affinity may have impossible values', async (t) => {
  const matchExpressions = [{ key: 'a', operator: 'In', values: ['b c'] }];
  const nodeAffinity = (fields: object) => errorsOf({ affinity: { nodeAffinity: fields } });
  const preferred = [{ weight: 1, preference: { matchExpressions } }];
  t.same(nodeAffinity({ preferredDuringSchedulingIgnoredDuringExecution: preferred }), []);
  const needed = { nodeSelectorTerms: [{ matchExpressions }] };
  t.match(nodeAffinity({ requiredDuringSchedulingIgnoredDuringExecution: needed }), [
    /nodeSelectorTerms\[0\]\.matchExpressions\[0\]\.values\[0\]: Invalid value: "b c": a valid label/,
  ]);
});

t.test('pods: sysctls of shared host namespaces are refused', async (t) => {
  const sysctls = ['net/a', 'kernel.sem', 'fs.mqueue.x', 'kernel.x'].map((name) => ({
    name,
    value: '1',
  }));
  const securityContext = { sysctls };
  t.same(errorsOf({ securityContext }), []);
  t.same(errorsOf({ securityContext, hostNetwork: true, hostIPC: true }), [
    'spec.securityContext.sysctls[0].name: Invalid value: "net/a": may not be specified when \'hostNetwork\' is true',
    'spec.securityContext.sysctls[1].name: Invalid value: "kernel.sem": may not be specified when \'hostIPC\' is true',
    'spec.securityContext.sysctls[2].name: Invalid value: "fs.mqueue.x": may not be specified when \'hostIPC\' is true',
  ]);
});

t.test('pods: hostUsers false excludes host namespaces', async (t) => {
  t.same(errorsOf({ hostUsers: false, hostNetwork: true, hostPID: true, hostIPC: true }), [
    'spec.hostNetwork: Forbidden: when `hostUsers` is false',
    'spec.HostPID: Forbidden: when `hostUsers` is false',
    'spec.HostIPC: Forbidden: when `hostUsers` is false',
  ]);
});

t.test('pods: os windows excludes Linux fields', async (t) => {
  const containers = [{ name: 'a', image: 'a', securityContext: { privileged: false } }];
  const securityContext = { runAsUser: 1 };
  t.same(errorsOf({ os: { name: 'windows' }, containers, securityContext, hostPID: true }), [
    'spec.securityContext.runAsUser: Forbidden: cannot be set for a windows pod',
    'spec.hostPID: Forbidden: cannot be set for a windows pod',
    'spec.containers[0].securityContext.privileged: Forbidden: cannot be set for a windows pod',
  ]);
});

t.test('pods: HostProcess containers need hostNetwork, and are all or none of a pod', async (t) => {
  const ofHost = { windowsOptions: { hostProcess: true } };
  const containers = [
    { name: 'a', image: 'a', securityContext: ofHost },
    { name: 'b', image: 'b' },
  ];
  t.same(errorsOf({ containers, securityContext: ofHost, hostNetwork: true }), []);
  t.same(errorsOf({ containers }), [
    'spec: Invalid value: "": If pod contains any hostProcess containers then all containers must be HostProcess containers',
    'spec.hostNetwork: Invalid value: false: hostNetwork must be true if pod contains any hostProcess containers',
  ]);
});

t.test('pods: DNS search domains may contain underscores', async (t) => {
  const searches = (...names: string[]) => errorsOf({ dnsConfig: { searches: names } });
  t.same(searches('.', 'a.', '_a._b', 'a_b'), []);
  t.match(searches('a..'), [/searches\[0\]: Invalid value: "a\.": a lowercase RFC 1123 subdomain/]);
});

t.test('pods: a resource claim has a name or a template, not both', async (t) => {
  const claim = { name: 'a', resourceClaimName: 'b' };
  t.same(errorsOf({ resourceClaims: [claim] }), []);
  t.same(errorsOf({ resourceClaims: [{ ...claim, resourceClaimTemplateName: 'c' }, claim] }), [
    'spec.resourceClaims[0]: Invalid value: {"Name":"a","ResourceClaimName":"b","ResourceClaimTemplateName":"c"}: at most one of `resourceClaimName` or `resourceClaimTemplateName` may be specified',
    'spec.resourceClaims[1].name: Duplicate value: "a"',
  ]);
});

t.test('pods: pod-level resources bound containers, and determine the QoS class', async (t) => {
  const container = (name: string, resources: object) => ({ name, image: 'a', resources });
  const containers = [container('a', { requests: { cpu: '500m' } }), container('b', {})];
  const resources = { limits: { cpu: '1', memory: '1Gi' } };
  const { object } = admit(withAt(MINIMAL_POD, 'spec', { containers, resources }));
  t.match(object, {
    spec: { resources: { ...resources, requests: { cpu: '500m', memory: '1Gi' } } },
    status: { qosClass: 'Burstable' },
  });
  t.same(
    errorsOf({
      containers: [container('a', { requests: { cpu: '2' }, limits: { cpu: '4' } })],
      resources: { requests: { cpu: '1', 'ephemeral-storage': '1' }, limits: { cpu: '3' } },
    }),
    [
      'spec.resources.requests[ephemeral-storage]: Unsupported value: "ephemeral-storage": supported values: "cpu", "hugepages-", "memory"',
      'spec.resources.requests[cpu]: Invalid value: "1": must be greater than or equal to aggregate container requests of 2',
      'spec.resources.containers[0][cpu].limits: Invalid value: "4": must be less than or equal to pod limits of 3',
    ],
  );
});

t.test('pods: a fileKeyRef names a key in a file within an emptyDir', async (t) => {
  const reading = (more: object) => {
    const fileKeyRef = { volumeName: 'scratch', path: 'a/env', key: 'KEY', ...more };
    return errorsOf({
      volumes: [
        { name: 'scratch', emptyDir: {} },
        { name: 'host', hostPath: { path: '/etc' } },
      ],
      containers: [
        { name: 'main', image: 'app:1', env: [{ name: 'X', valueFrom: { fileKeyRef } }] },
      ],
    }).map((error) => error.replace('spec.containers[0].env[0].valueFrom.fileKeyRef.', ''));
  };
  t.same(reading({}), []);
  t.same(reading({ volumeName: 'host' }), [
    'volumeName: Invalid value: "host": referenced volume must be of type emptyDir',
  ]);
  t.same(reading({ volumeName: 'none' }), ['volumeName: Not found: "none"']);
  t.same(reading({ path: '../env' }), [`path: Invalid value: "../env": must not contain '..'`]);
  t.same(reading({ key: '', path: '' }), ['key: Required value', 'path: Required value']);
});
