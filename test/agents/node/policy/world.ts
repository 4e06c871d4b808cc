/** Nine pods in three namespaces on two nodes, and random labels and policies for them. */

import { isDeepStrictEqual } from 'node:util';
import fc from 'fast-check';
import { keyOf } from '../../../../src/client/keys.ts';
import type { Namespace, NetworkPolicy, Pod } from '../../../../src/resources/generated/kinds.ts';
import type { FakeInformers } from '../../../support/fake-informers.ts';

export type World = {
  readonly Namespace: readonly Namespace[];
  readonly Pod: readonly Pod[];
  readonly NetworkPolicy: readonly NetworkPolicy[];
};

export type Probe = {
  readonly from: string;
  readonly to: string;
  /** 0: IPv4, 1: IPv6. */
  readonly family: number;
  readonly protocol: 'TCP' | 'UDP';
  readonly port: number;
};

const NAMESPACES = ['x', 'y', 'z'];
export const PORTS = [80, 81];
/** The user of the nodes' ingress proxies. */
export const PROXY_UID = 4242;
export const CLUSTER_CIDRS = ['10.244.0.0/16', 'fd00:10:244::/56'];

/** `xa` is the pod with the label `pod=a` in namespace `x`. */
export const POD_NAMES = NAMESPACES.flatMap((namespace) =>
  [...'abc'].map((pod) => namespace + pod),
);

/** Pods alternate between the nodes. */
export const nodeOf = (name: string): 'a' | 'b' => (POD_NAMES.indexOf(name) % 2 === 0 ? 'a' : 'b');

/** As host-local assigns them: xa, xc, yb, za, zc have 10.244.1.2 to 6; xb, ya, yc, zb 10.244.2.2 to 5. */
export function ipsOf(name: string): string[] {
  const index = POD_NAMES.indexOf(name);
  const [subnet, host] = [1 + (index % 2), 2 + Math.floor(index / 2)];
  return [`10.244.${subnet}.${host}`, `fd00:10:244:${subnet}::${host}`];
}

/** Every pair of pods, in both families and protocols, on every port. */
export const PROBES: readonly Probe[] = POD_NAMES.flatMap((from) =>
  POD_NAMES.flatMap((to) =>
    [0, 1].flatMap((family) =>
      (['TCP', 'UDP'] as const).flatMap((protocol) =>
        PORTS.map((port) => ({ from, to, family, protocol, port })),
      ),
    ),
  ),
);

/** The TCP port `web` is 80, but 81 on the pods `c`; the UDP port `game` is 81. */
export function pod(name: string, labels: Record<string, string> = { pod: name.slice(1) }): Pod {
  const ports = [
    { name: 'web', protocol: 'TCP', containerPort: name.endsWith('c') ? 81 : 80 },
    { name: 'game', protocol: 'UDP', containerPort: 81 },
  ];
  return {
    metadata: { namespace: name.charAt(0), name, uid: `uid-${name}`, labels },
    spec: { nodeName: nodeOf(name), containers: [{ name: 'main', ports }] },
    status: { phase: 'Running', podIPs: ipsOf(name).map((ip) => ({ ip })) },
  };
}

/** A policy with the API's defaults. Without `policyTypes`, it has those of the rules given. */
export function policy(key: string, spec: NetworkPolicy['spec'] & object): NetworkPolicy {
  const [namespace = '', name = ''] = key.split('/');
  const policyTypes = [...(spec.ingress ? ['Ingress'] : []), ...(spec.egress ? ['Egress'] : [])];
  return { metadata: { namespace, name }, spec: { podSelector: {}, policyTypes, ...spec } };
}

/** The pods with their usual labels, in namespaces labelled `ns`. */
export function worldOf(...policies: NetworkPolicy[]): World {
  return {
    Namespace: [...NAMESPACES, 'kube-system'].map((name) => ({
      metadata: { name, labels: { ns: name } },
    })),
    Pod: POD_NAMES.map((name) => pod(name)),
    NetworkPolicy: policies,
  };
}

const few = <T>(item: fc.Arbitrary<T>, maxLength = 2) => fc.array(item, { maxLength });
const key = fc.constantFrom('k', 'l');
const value = fc.constantFrom('1', '2');
const labels = fc.dictionary(key, value, { noNullPrototype: true });
const expression = fc.oneof(
  fc.record({
    key,
    operator: fc.constantFrom('In', 'NotIn'),
    values: fc.subarray(['1', '2'], { minLength: 1 }),
  }),
  fc.record({ key, operator: fc.constantFrom('Exists', 'DoesNotExist') }),
);
const selector = fc.oneof(
  fc.constant({}),
  fc.record({ matchLabels: labels }),
  fc.record({ matchExpressions: few(expression) }),
);
const block = (cidrs: string[], parts: string[]) =>
  fc.record({
    ipBlock: fc.record({ cidr: fc.constantFrom(...cidrs), except: fc.subarray(parts) }),
  });
const peer = fc.oneof(
  fc.record({ podSelector: selector }),
  fc.record({ namespaceSelector: selector }),
  fc.record({ podSelector: selector, namespaceSelector: selector }),
  block(
    ['0.0.0.0/0', '10.244.1.9/24', '10.244.1.0/29'],
    ['10.244.1.0/30', '10.244.1.3/32', '10.244.1.4/31'],
  ),
  block(['::/0', 'fd00:10:244:2::/64'], ['fd00:10:244:2::/126', 'FD00:10:244:2:0::5/128']),
);
const protocol = fc.constantFrom('TCP', 'UDP', 'SCTP');
const ports = few(
  fc.oneof(
    fc.record({ protocol }),
    fc.record({ protocol, port: fc.constantFrom<number | string>(80, 81, 'web', 'game') }),
    fc.record({ protocol, port: fc.constantFrom(1, 80), endPort: fc.constantFrom(80, 81, 65_535) }),
  ),
  3,
);
const randomPolicy = fc.record({
  metadata: fc.record({
    namespace: fc.constantFrom(...NAMESPACES),
    name: fc.constantFrom('p', '0.q', 'r'.repeat(253)),
  }),
  spec: fc.record({
    podSelector: selector,
    policyTypes: fc.subarray(['Ingress', 'Egress'], { minLength: 1 }),
    ingress: few(fc.record({ from: few(peer, 3), ports })),
    egress: few(fc.record({ to: few(peer, 3), ports })),
  }),
});

/** The same pods and namespaces with random labels, under random policies. */
export const randomWorld: fc.Arbitrary<World> = fc.record({
  Namespace: fc.tuple(
    ...NAMESPACES.map((name) => labels.map((labels) => ({ metadata: { name, labels } }))),
  ),
  Pod: fc.tuple(...POD_NAMES.map((name) => labels.map((chosen) => pod(name, chosen)))),
  NetworkPolicy: fc.uniqueArray(randomPolicy, {
    minLength: 1,
    maxLength: 6,
    selector: ({ metadata }) => metadata.namespace + metadata.name,
  }),
});

/** Makes the informers hold the given kinds; objects that are equal cause no event. */
export function loadWorld(informers: FakeInformers, world: Partial<World>): void {
  for (const [kind, objects] of Object.entries(world)) {
    const informer = informers.client.informer(kind as keyof World);
    const keys = new Set(objects.map(keyOf));
    for (const old of informer.list()) if (!keys.has(keyOf(old))) informers.remove(old);
    for (const object of objects) {
      if (!isDeepStrictEqual(informer.get(object.metadata), object)) informers.put(kind, object);
    }
  }
}
