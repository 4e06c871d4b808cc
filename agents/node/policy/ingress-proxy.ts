/**
 * Presents the nodes' ingress proxies as the ingress controller pods that policies are written for.
 * Pure.
 *
 * A proxy connects from its node's tunnel address, but so do masqueraded clients of node ports. So
 * the node marks the proxy's SYN with a DSCP value, and removes that value from all other SYNs.
 */

import { cidrAddress, familyOf, parseCidr } from '../../../src/lib/ip.ts';
import type { Selector } from '../../../src/resources/common/labels.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';
import { parseReport } from '../../common/routing/ingress-services.ts';
import type { Fragment } from '../common/nftables/table.ts';
import { SYNTAX } from './base.ts';
import { type Labels, validIps } from './endpoint.ts';
import { coversNamespace, type PodPeer, selects } from './policy.ts';

type Controller = { readonly namespace: string; readonly labels: Labels };

const NAME = 'app.kubernetes.io/name';
const INSTANCE = 'app.kubernetes.io/instance';

const nginx = (name: string): Labels => ({
  [NAME]: name,
  [INSTANCE]: name,
  'app.kubernetes.io/component': 'controller',
  'app.kubernetes.io/part-of': name,
  app: name,
});
const traefik = (instance: string): Labels => ({
  [NAME]: 'traefik',
  [INSTANCE]: instance,
  app: 'traefik',
});

/**
 * The identities that the proxy has: our own name, then the controllers of k3s, RKE2 and MicroK8s,
 * then those of the Helm charts.
 */
const CONTROLLERS: readonly Controller[] = [
  { namespace: 'kube-system', labels: { [NAME]: 'skein-ingress' } },
  { namespace: 'kube-system', labels: traefik('traefik-kube-system') },
  { namespace: 'kube-system', labels: nginx('rke2-ingress-nginx') },
  { namespace: 'ingress', labels: { name: 'nginx-ingress-microk8s' } },
  { namespace: 'kube-system', labels: nginx('ingress-nginx') },
  { namespace: 'ingress-nginx', labels: nginx('ingress-nginx') },
  { namespace: 'traefik', labels: traefik('traefik-traefik') },
];
const UID_MAX = 2 ** 32 - 2;

/** The namespaces whose labels `selectsProxy` reads. */
export const CONTROLLER_NAMESPACES: ReadonlySet<string> = new Set(
  CONTROLLERS.map(({ namespace }) => namespace),
);

/**
 * True if a rule's peers select the proxy. A peer that names a namespace or a label's value must
 * match one of CONTROLLERS; any other peer must match all of them. `namespaces` has the labels of
 * those CONTROLLER_NAMESPACES that exist.
 */
export function selectsProxy(
  peers: readonly PodPeer[],
  namespaces: ReadonlyMap<string, Labels>,
): boolean {
  return peers.some((peer) => {
    const isSelected = ({ namespace, labels }: Controller) => {
      const own = { ...usualLabelsOf(namespace), ...namespaces.get(namespace) };
      return coversNamespace(peer, namespace, own) && selects(peer.pods, labels);
    };
    const isChoice =
      typeof peer.namespaces === 'string' || [peer.namespaces, peer.pods].some(asksForValue);
    return isChoice ? CONTROLLERS.some(isSelected) : CONTROLLERS.every(isSelected);
  });
}

/**
 * The set elements for a node's proxy: the tunnel addresses from which the DSCP mark is trusted,
 * and, on the node itself, the uid whose SYNs get the mark. Undefined if the node reports no uid:
 * such a node may pass on marks that its clients have set.
 */
export function proxyFragment(node: Node, isOwn: boolean): Fragment | undefined {
  const uid = proxyUidOf(node);
  if (uid === undefined) return undefined;
  const addresses = validIps((node.spec?.podCIDRs ?? []).filter(parseCidr).map(cidrAddress));
  const elements = addresses.map((key) => ({ set: `proxies${SYNTAX[familyOf(key)].suffix}`, key }));
  if (isOwn) elements.push({ set: 'proxy_user', key: `${uid}` });
  return { sets: [], chains: [], elements };
}

/** The user that a node reports for its proxy. Without one, no rule selects that proxy. */
export function proxyUidOf(node: Node): number | undefined {
  const { uid } = parseReport(node) ?? {};
  const isValid = typeof uid === 'number' && Number.isInteger(uid) && uid >= 0 && uid <= UID_MAX;
  return isValid ? uid : undefined;
}

const usualLabelsOf = (name: string): Labels => ({
  'kubernetes.io/metadata.name': name,
  name,
  [NAME]: name,
  [INSTANCE]: name,
});

const asksForValue = (selector: Selector): boolean =>
  selector.some(({ operator }) => operator === '=' || operator === 'in');
