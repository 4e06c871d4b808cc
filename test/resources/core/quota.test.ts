import t from 'tap';
import { atOnce } from '../../../src/lib/event-loop/time-budget.ts';
import { writeAmounts } from '../../../src/resources/common/amounts.ts';
import { chargeQuota, countQuota } from '../../../src/resources/core/quota/charge.ts';
import { usageOf } from '../../../src/resources/core/quota/usage.ts';
import type { Pod, ResourceQuota } from '../../../src/resources/generated/kinds.ts';
import type { KubeObject } from '../../../src/resources/types.ts';

const PODS = { group: '', plural: 'pods' };
const NOW = Date.parse('2020-01-01T00:00:00Z');

function pod(spec: object = {}, more: object = {}): Pod {
  return {
    metadata: { name: 'a', namespace: 'default' },
    spec: { containers: [{ name: 'main', image: 'x' }], ...spec },
    ...more,
  };
}

function taking(cpu: string, memory: string): Pod {
  const resources = { requests: { cpu, memory }, limits: { cpu, memory } };
  return pod({ containers: [{ name: 'main', image: 'x', resources }] });
}

function quota(hard: Record<string, string>, used = {}, spec: object = {}): ResourceQuota {
  const metadata = { name: 'team', namespace: 'default' };
  return { metadata, spec: { hard, ...spec }, status: { hard, used } };
}

function usage(plural: string, object: object, group = ''): Record<string, string> {
  return writeAmounts(usageOf({ group, plural }, object as KubeObject, NOW));
}

t.test('quota: the usage of a pod includes its overhead', (t) => {
  const container = (cpu: string, more = {}) => ({
    name: 'c',
    image: 'x',
    resources: { requests: { cpu, 'nvidia.com/gpu': '1' }, limits: { cpu: '2' } },
    ...more,
  });
  const spec = {
    initContainers: [container('100m', { restartPolicy: 'Always' }), container('1')],
    containers: [container('200m'), container('300m')],
    overhead: { cpu: '50m', memory: '1Mi' },
  };
  t.strictSame(usage('pods', pod(spec)), {
    'count/pods': '1',
    pods: '1',
    cpu: '1150m',
    'requests.cpu': '1150m',
    'limits.cpu': '6050m',
    memory: '1Mi',
    'requests.memory': '1Mi',
    'requests.nvidia.com/gpu': '3',
  });
  t.end();
});

t.test('quota: a terminated pod counts for count/pods only', (t) => {
  const only = { 'count/pods': '1' };
  t.strictSame(usage('pods', pod({}, { status: { phase: 'Succeeded' } })), only);
  const gone = { deletionTimestamp: '2019-12-31T23:59:00Z', deletionGracePeriodSeconds: 30 };
  t.strictSame(usage('pods', pod({}, { metadata: { name: 'a', ...gone } })), only);
  const going = { deletionTimestamp: '2019-12-31T23:59:50Z', deletionGracePeriodSeconds: 30 };
  t.match(usage('pods', pod({}, { metadata: { name: 'a', ...going } })), { pods: '1' });
  const ahead = { deletionTimestamp: '2020-01-01T20:00:00Z', deletionGracePeriodSeconds: 30 };
  t.strictSame(usage('pods', pod({}, { metadata: { name: 'a', ...ahead } })), only);
  t.end();
});

t.test('quota: services, claims and other kinds have their own resources', (t) => {
  const metadata = { name: 'a' };
  const ports = [{ port: 80, nodePort: 30_000 }, { port: 81 }];
  const service = (spec: object) => usage('services', { metadata, spec: { ports, ...spec } });
  const one = { 'count/services': '1', services: '1' };
  t.strictSame(service({ type: 'ClusterIP' }), one);
  t.strictSame(service({ type: 'NodePort' }), { ...one, 'services.nodeports': '2' });
  t.strictSame(service({ type: 'LoadBalancer', allocateLoadBalancerNodePorts: false }), {
    ...one,
    'services.loadbalancers': '1',
    'services.nodeports': '1',
  });
  const spec = { storageClassName: 'gold', resources: { requests: { storage: '5Gi' } } };
  t.strictSame(usage('persistentvolumeclaims', { metadata, spec }), {
    'count/persistentvolumeclaims': '1',
    persistentvolumeclaims: '1',
    'requests.storage': '5Gi',
    'gold.storageclass.storage.k8s.io/persistentvolumeclaims': '1',
    'gold.storageclass.storage.k8s.io/requests.storage': '5Gi',
  });
  const fractional = { metadata, spec: { resources: { requests: { storage: '1.1Gi' } } } };
  t.has(usage('persistentvolumeclaims', fractional), { 'requests.storage': '1181116007' });
  t.strictSame(usage('secrets', { metadata }), { 'count/secrets': '1', secrets: '1' });
  t.strictSame(usage('deployments', { metadata }, 'apps'), { 'count/deployments.apps': '1' });
  t.end();
});

t.test('quota: the refusal has requested, used and limited amounts', (t) => {
  const hard = { pods: '3', 'requests.cpu': '1', 'requests.memory': '1Gi' };
  const present = quota(hard, { pods: '1', 'requests.cpu': '800m', 'requests.memory': '1000Mi' });
  const write = { measured: PODS, object: taking('300m', '100Mi'), nowMs: NOW };
  t.strictSame(chargeQuota(present, write), {
    kind: 'refused',
    why: 'exceeded quota: team, requested: requests.cpu=300m,requests.memory=100Mi, used: requests.cpu=800m,requests.memory=1000Mi, limited: requests.cpu=1,requests.memory=1Gi',
  });
  const fits = { ...write, object: taking('200m', '24Mi') };
  t.strictSame(chargeQuota(present, fits), {
    kind: 'allowed',
    used: { pods: '2', 'requests.cpu': '1', 'requests.memory': '1Gi' },
  });
  t.end();
});

t.test('quota: every container must specify bounded compute resources', (t) => {
  const hard = { 'limits.memory': '1Gi', 'requests.cpu': '1' };
  const write = { measured: PODS, object: pod(), nowMs: NOW };
  t.strictSame(chargeQuota(quota(hard, { 'limits.memory': '0', 'requests.cpu': '0' }), write), {
    kind: 'refused',
    why: 'failed quota: team: must specify limits.memory for: main; requests.cpu for: main',
  });
  t.end();
});

t.test('quota: an unknown usage refuses writes, a quota without status does not', (t) => {
  const write = { measured: PODS, object: pod(), nowMs: NOW };
  t.strictSame(chargeQuota(quota({ pods: '1' }), write), {
    kind: 'refused',
    why: 'status unknown for quota: team, resources: pods',
  });
  const fresh = { ...quota({ pods: '0' }), status: {} };
  t.strictSame(chargeQuota(fresh, write), { kind: 'allowed' });
  t.strictSame(chargeQuota(quota({ secrets: '0' }), write), { kind: 'free' });
  t.end();
});

t.test('quota: an update is charged for the increase', (t) => {
  const measured = { group: '', plural: 'services' };
  const service = (type: string): KubeObject =>
    ({ metadata: { name: 'a' }, spec: { type, ports: [{ port: 80 }] } }) as KubeObject;
  const bounds = quota(
    { services: '1', 'services.nodeports': '1' },
    { services: '1', 'services.nodeports': '0' },
  );
  const write = { measured, object: service('NodePort'), old: service('ClusterIP'), nowMs: NOW };
  t.strictSame(chargeQuota(bounds, write), {
    kind: 'allowed',
    used: { services: '1', 'services.nodeports': '1' },
  });
  const back = { ...write, object: write.old, old: write.object };
  t.strictSame(chargeQuota(bounds, back), { kind: 'allowed' });
  t.end();
});

t.test('quota: scopes select pods by deadline, QoS class and priority class', (t) => {
  const cases: readonly [string, object, Pod, boolean][] = [
    ['Terminating', { scopes: ['Terminating'] }, pod({ activeDeadlineSeconds: 5 }), true],
    ['Terminating', { scopes: ['Terminating'] }, pod(), false],
    ['NotTerminating', { scopes: ['NotTerminating'] }, pod(), true],
    ['BestEffort', { scopes: ['BestEffort'] }, pod(), true],
    ['BestEffort', { scopes: ['BestEffort'] }, taking('1', '1Mi'), false],
    ['NotBestEffort', { scopes: ['NotBestEffort'] }, taking('1', '1Mi'), true],
    ['PriorityClass In', priority('In', ['high']), pod({ priorityClassName: 'high' }), true],
    ['PriorityClass In', priority('In', ['high']), pod({ priorityClassName: 'low' }), false],
    ['PriorityClass NotIn', priority('NotIn', ['high']), pod(), true],
    ['PriorityClass Exists', priority('Exists'), pod(), false],
  ];
  for (const [name, spec, object, covered] of cases) {
    const write = { measured: PODS, object, nowMs: NOW };
    const { kind } = chargeQuota(quota({ pods: '9' }, { pods: '0' }, spec), write);
    t.equal(kind, covered ? 'allowed' : 'free', name);
  }
  t.end();
});

function priority(operator: string, values?: string[]): object {
  const requirement = { scopeName: 'PriorityClass', operator, ...(values ? { values } : {}) };
  return { scopeSelector: { matchExpressions: [requirement] } };
}

t.test('quota: a recount includes every bounded resource, also unused ones', (t) => {
  const hard = { pods: '5', 'requests.cpu': '4', secrets: '1', 'count/jobs.batch': '2' };
  const stocks = [
    { measured: PODS, objects: () => [taking('100m', '1Mi'), taking('1', '1Mi')] },
    { measured: { group: '', plural: 'events' }, objects: () => t.fail('events') as never },
  ];
  t.strictSame(atOnce(countQuota(quota(hard), stocks, NOW)), {
    hard,
    used: { pods: '2', 'requests.cpu': '1100m', secrets: '0', 'count/jobs.batch': '0' },
  });
  t.end();
});
