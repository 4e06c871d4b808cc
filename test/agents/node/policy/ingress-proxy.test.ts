import t from 'tap';
import { selectsProxy } from '../../../../agents/node/policy/ingress-proxy.ts';
import { parsePolicy } from '../../../../agents/node/policy/policy.ts';
import type { NetworkPolicyPeer } from '../../../../src/resources/generated/kinds.ts';
import { policy } from './world.ts';

const [NAMESPACE, NAME] = ['kubernetes.io/metadata.name', 'app.kubernetes.io/name'];
const peer = (namespace: Record<string, string>, pod: Record<string, string> = {}) => ({
  namespaceSelector: { matchLabels: namespace },
  podSelector: { matchLabels: pod },
});
const allBut = (name: string) => ({
  namespaceSelector: { matchExpressions: [{ key: NAMESPACE, operator: 'NotIn', values: [name] }] },
});

t.test('policy: the peers that select the ingress proxy', async (t) => {
  const table: [NetworkPolicyPeer, boolean][] = [
    [peer({ [NAMESPACE]: 'kube-system' }, { [NAME]: 'skein-ingress' }), true],
    [peer({ [NAMESPACE]: 'kube-system' }, { [NAME]: 'traefik' }), true],
    [peer({ [NAMESPACE]: 'kube-system' }), true],
    [peer({ [NAMESPACE]: 'ingress-nginx' }), true],
    [
      peer(
        { name: 'ingress-nginx' },
        { [NAME]: 'ingress-nginx', 'app.kubernetes.io/component': 'controller' },
      ),
      true,
    ],
    [peer({}, { [NAME]: 'ingress-nginx' }), true],
    [peer({ role: 'edge' }), true],
    [peer({}), true],
    [allBut('shop'), true],
    [allBut('ingress-nginx'), false],
    [peer({ [NAMESPACE]: 'kube-system' }, { 'k8s-app': 'kube-dns' }), false],
    [peer({ [NAMESPACE]: 'ingress-nginx' }, { [NAME]: 'traefik' }), false],
    [peer({ [NAMESPACE]: 'monitoring' }), false],
    [{ podSelector: { matchLabels: { [NAME]: 'traefik' } } }, false],
    [{ podSelector: {} }, false],
  ];
  const namespaces = new Map([['kube-system', { role: 'edge' }]]);
  for (const [from, expected] of table) {
    const peers = parsePolicy(policy('shop/p', { ingress: [{ from: [from] }] })).rules.ingress?.[0]
      ?.peers;
    t.equal(
      typeof peers === 'object' && selectsProxy(peers.pods, namespaces),
      expected,
      JSON.stringify(from),
    );
  }
});
