/** The names and targets of each kind of object. */

import t from 'tap';
import { collectClaims } from '../../../../agents/cluster/external-dns/sources/claims.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';
import type { EndpointSlice } from '../../../../src/resources/generated/kinds.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import { node } from '../support.ts';
import { annotated, ingress } from './objects.ts';

const NODES = ['1', '2'].map((n) => ({
  ...node(`n${n}`),
  status: { addresses: [{ type: 'InternalIP', address: `192.168.0.${n}` }] },
}));
const SLICE = {
  endpoints: [
    { addresses: ['10.244.0.1'], hostname: 'db-0', nodeName: 'n1' },
    { addresses: ['10.244.0.2'], hostname: 'db-1', nodeName: 'n2', conditions: { ready: false } },
  ],
} as EndpointSlice;
const LISTENERS = [
  { name: 'wild', port: 80, protocol: 'HTTP', hostname: '*.apps.z' },
  { name: 'tls', port: 443, protocol: 'TLS', hostname: 'tls.z' },
];

function object(kind: string, annotations: Record<string, string>, rest: object): KubeObject {
  const metadata = { namespace: 'default', name: 'x', annotations: annotated(annotations) };
  return { kind, metadata, ...rest };
}

const gateway = (annotations = {}) =>
  object('Gateway', annotations, {
    spec: { listeners: LISTENERS },
    status: { addresses: [{ value: '10.0.0.7' }] },
  });

const listenerSet = (status: string) =>
  object(
    'ListenerSet',
    {},
    {
      spec: { parentRef: { name: 'x' }, listeners: [{ ...LISTENERS[0], hostname: 'set.z' }] },
      status: { conditions: [{ type: 'Accepted', status }] },
    },
  );

function route(hostnames: string[], { annotations = {}, status = 'True', ref = {} } = {}) {
  const parentRef = { name: 'x', ...ref };
  return object('HTTPRoute', annotations, {
    spec: { hostnames, parentRefs: [parentRef] },
    status: { parents: [{ parentRef, conditions: [{ type: 'Accepted', status }] }] },
  });
}

/** The claims of `one` as `name targets...`, then its problems. */
function claimsOf(one: KubeObject, parent = gateway()): string[] {
  const isKind = (kind: string) =>
    kind === one.kind || kind.startsWith(`${one.kind?.toLowerCase()}s.`);
  const view = {
    list: (kind: string) => (isKind(kind) ? [one] : []),
    get: (kind: string) => (kind.startsWith('gateways.') ? parent : listenerSet('True')),
    nodes: () => NODES,
    slicesOf: () => [SLICE],
  };
  const { zones, problems } = atOnce(collectClaims(view, ['z']));
  const claims = [...(zones.get('z')?.values() ?? [])].flat();
  return [
    ...claims.map(({ name, records, ttl }) =>
      [name, ...Object.values(records).flat(), ttl].join(' ').trim(),
    ),
    ...problems.map(({ message }) => message),
  ];
}

t.test('external-dns claims: Ingresses', async (t) => {
  const of = (annotations = {}) =>
    claimsOf(ingress('x', ['a.z', 'elsewhere.test'], ['10.0.0.1'], annotations));
  t.same(of({ hostname: 'B.z., *.c.z' }), ['a.z 10.0.0.1', 'b.z 10.0.0.1', '*.c.z 10.0.0.1']);
  t.same(of({ hostname: 'b.z', 'ingress-hostname-source': 'annotation-only' }), ['b.z 10.0.0.1']);
  t.same(of({ hostname: 'b.z', 'ingress-hostname-source': 'defined-hosts-only' }), [
    'a.z 10.0.0.1',
  ]);
  t.same(of({ target: 'FD00:0::1,10.0.0.2', ttl: '2m' }), ['a.z 10.0.0.2 fd00::1 120']);
  t.same(of({ controller: 'other' }), []);
  t.same(of({ exclude: 'true' }), []);
  t.match(of({ target: 'lb.test,10.0.0.2' }), [/^a.z 10.0.0.2$/, /only some of its targets/]);
  t.match(of({ target: '10.0.0.256' }), [/^a.z$/, /target "10.0.0.256" is invalid/]);
  t.match(of({ hostname: 'a.*.z', ttl: 'x', alias: 'true' }), [
    'a.z 10.0.0.1',
    /hostname "a.\*.z"/,
    /ttl is ignored/,
    /alias has no effect/,
  ]);

  const both = ingress('x', ['a.z'], [], { ttl: '5' });
  Object.assign(both.metadata.annotations ?? {}, {
    'external-dns.alpha.kubernetes.io/ttl': '6',
    'external-dns.alpha.kubernetes.io/target': 'lb.test',
  });
  t.same(claimsOf(both), ['a.z lb.test 5'], 'both prefixes count, and the current one wins');
});

t.test('external-dns claims: Services', async (t) => {
  const status = { loadBalancer: { ingress: [{ ip: '10.0.0.1' }] } };
  const of = (spec: object, annotations = {}) =>
    claimsOf(
      object(
        'Service',
        { hostname: 's.z', ...annotations },
        { spec: { clusterIPs: ['10.96.0.9'], ...spec }, status },
      ),
    );
  t.same(of({ type: 'LoadBalancer' }, { 'internal-hostname': 'i.z' }), [
    'i.z 10.96.0.9',
    's.z 10.0.0.1',
  ]);
  t.same(of({ type: 'LoadBalancer', externalIPs: ['10.0.0.2'] }), ['s.z 10.0.0.2']);
  t.same(of({ type: 'ExternalName', externalName: 'db.test.' }), ['s.z db.test']);
  t.same(of({ type: 'NodePort' }), ['s.z 192.168.0.1 192.168.0.2']);
  t.same(of({ type: 'NodePort' }, { access: 'public' }), ['s.z']);
  t.same(of({ type: 'NodePort', externalTrafficPolicy: 'Local' }), ['s.z 192.168.0.1']);
  t.same(of({ clusterIP: 'None' }), ['s.z 10.244.0.1', 'db-0.s.z 10.244.0.1']);
  t.equal(of({ clusterIP: 'None' }, { 'endpoints-type': 'HostIP' })[0], 's.z 192.168.0.1');
  t.same(of({}, { target: '10.0.0.3' }), ['s.z 10.0.0.3']);
  t.match(of({}), [/hostname is ignored on a Service of type ClusterIP/]);
});

t.test('external-dns claims: Gateways and routes', async (t) => {
  t.same(claimsOf(gateway()), ['*.apps.z 10.0.0.7', 'tls.z 10.0.0.7']);
  t.same(claimsOf(route(['a.apps.z', 'tls.z'])), ['a.apps.z 10.0.0.7', 'tls.z']);
  t.same(claimsOf(route(['*.z'])), ['*.z', '*.apps.z 10.0.0.7']);
  t.same(claimsOf(route([])), ['*.apps.z 10.0.0.7']);
  t.same(claimsOf(route(['a.apps.z'], { status: 'False' })), ['a.apps.z']);
  t.same(claimsOf(route(['a.apps.z'], { ref: { sectionName: 'tls' } })), ['a.apps.z']);
  t.same(claimsOf(route(['a.apps.z'], { ref: { kind: 'Service' } })), ['a.apps.z']);
  t.same(claimsOf(route(['a.apps.z']), gateway({ target: 'lb.test' })), ['a.apps.z lb.test']);
  t.same(claimsOf(listenerSet('True')), ['set.z 10.0.0.7']);
  t.same(claimsOf(listenerSet('False')), ['set.z']);
  t.same(claimsOf(route([], { ref: { kind: 'ListenerSet' } })), ['set.z 10.0.0.7']);
  const annotations = { hostname: 'b.z', 'gateway-hostname-source': 'annotation-only' };
  t.same(claimsOf(route(['a.apps.z'], { annotations })), ['b.z 10.0.0.7']);
});
