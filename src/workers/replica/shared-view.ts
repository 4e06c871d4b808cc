/** What every worker holds, and what it holds of other nodes' pods. Pure. */

import { BALANCER_NODE_LABELS } from '../../../agents/common/load-balancers.ts';
import { PROVIDED_IP_ANNOTATION } from '../../../agents/common/node-addresses.ts';
import { IMPAIRED } from '../../../agents/common/node-health.ts';
import { ROLE_LABEL } from '../../../agents/common/node-role.ts';
import { TAINT_NOT_READY, TAINT_UNREACHABLE } from '../../../agents/common/taints.ts';
import { CONFIG_MAPS } from '../../../agents/node/dns/config-reading.ts';
import type { MemberRecord } from '../../data-directory/data-dir.ts';
import { crc32c } from '../../lib/crc32c.ts';
import { API_NAMES_PREFIX } from '../../membership/api-names.ts';
import { MEMBERS_PREFIX, ZONE_LABEL } from '../../membership/members.ts';
import { NETWORK_PREFIX } from '../../membership/second-family.ts';
import { WORKERS_PREFIX } from '../../membership/worker-records.ts';
import type { Container, Namespace, Node, Pod } from '../../resources/generated/kinds.ts';
import { ASSIGNMENT_CONFIG_MAP } from '../../resources/networking/multicluster.ts';
import { SHARE_ANNOTATION } from '../../resources/networking/share-with.ts';
import { resourcePrefixOf } from '../../store/keys.ts';
import type { Key, StoredObject } from '../../store/types.ts';
import { keyOf, prefixOf } from '../followed.ts';

/** An object as a worker gets it. */
export type Item = Pick<StoredObject, 'bytes' | 'checksum'>;
/** Undefined if the worker gets nothing of this object. */
export type Projection = (stored: StoredObject) => Item | undefined;

export const WHOLE: Projection = (stored) => stored;

export function itemOf(value: object): Item {
  const bytes = Buffer.from(JSON.stringify(value));
  return { bytes, checksum: crc32c(bytes) >>> 0 };
}

/**
 * Returns a projection that computes the item of each object version once for all workers. Items
 * have no resourceVersion, so that a change to an omitted field does not change the item and is not
 * sent.
 */
function projection<T>(reduce: (object: T) => object | undefined): Projection {
  const items = new WeakMap<StoredObject, Item | undefined>();
  return (stored) => {
    if (!items.has(stored)) {
      const reduced = reduce(stored.glance() as T);
      items.set(stored, reduced && itemOf(reduced));
    }
    return items.get(stored);
  };
}

const NODE_CONDITIONS = ['Ready', 'NetworkUnavailable', IMPAIRED];

const NODE_LABELS = [ZONE_LABEL, ROLE_LABEL, ...BALANCER_NODE_LABELS];
/**
 * These taints follow from the Ready condition. If they were included, each change of that
 * condition would be sent a second and a third time.
 */
const IMPLIED_TAINTS = [TAINT_NOT_READY, TAINT_UNREACHABLE];

/**
 * Keeps the fields that workers need for tunnels, topology and probes. The result must be small:
 * after a power cut every worker is sent the reduced form of every node.
 */
function reduceNode({ metadata, spec = {}, status = {} }: Node): Node {
  const { name, uid, labels = {}, annotations = {} } = metadata;
  const { podCIDR, podCIDRs, unschedulable, taints = [] } = spec;
  return {
    metadata: {
      name,
      uid,
      labels: pick(labels, (key) => NODE_LABELS.includes(key)),
      annotations: pick(
        annotations,
        (key) => key.startsWith('skein.io/') || key === PROVIDED_IP_ANNOTATION,
      ),
    },
    spec: {
      podCIDR,
      podCIDRs,
      unschedulable,
      taints: taints.flatMap(({ key, effect }) =>
        IMPLIED_TAINTS.includes(key) ? [] : { key, effect },
      ),
    },
    status: {
      addresses: status.addresses,
      conditions: status.conditions
        ?.filter(({ type }) => NODE_CONDITIONS.includes(type))
        .map(({ type, status }) => ({ type, status })),
    },
  } as Node;
}

const pick = (all: Readonly<Record<string, string>>, isKept: (key: string) => boolean) =>
  Object.fromEntries(Object.entries(all).filter(([key]) => isKept(key)));

/**
 * Keeps the fields that workers need: the labels for the selectors of NetworkPolicies and Gateway
 * listeners, the annotation by which a namespace consents to routes, and the uid for kept logs.
 */
function reduceNamespace({ metadata: { name, uid, labels, annotations } }: Namespace): object {
  const shared = annotations?.[SHARE_ANNOTATION];
  return {
    metadata: { name, uid, labels, ...(shared && { annotations: { [SHARE_ANNOTATION]: shared } }) },
  };
}

/** Keeps the fields needed to match a pod as a peer of NetworkPolicies. */
function reducePod({ metadata, spec, status }: Pod): Pod | undefined {
  if (status?.podIP === undefined || spec.hostNetwork) return undefined;
  const { name, namespace, uid, labels } = metadata;
  const reduce = ({ name, restartPolicy, ports }: Container) => ({ name, restartPolicy, ports });
  return {
    metadata: { name, namespace, uid, labels },
    spec: {
      nodeName: spec.nodeName,
      containers: spec.containers.map(reduce),
      initContainers: spec.initContainers?.map(reduce),
    },
    status: { phase: status.phase, podIP: status.podIP, podIPs: status.podIPs },
  } as Pod;
}

/** Another node's pod, for a worker whose policies may select it. */
export const PEER_POD = projection(reducePod);

/** The objects that every worker holds: for each key prefix, the form in which they are sent. */
export const SHARED: ReadonlyMap<string, Projection> = new Map([
  [prefixOf('Service'), WHOLE],
  [prefixOf('ServiceCIDR'), WHOLE],
  [prefixOf('EndpointSlice'), WHOLE],
  [prefixOf('NetworkPolicy'), WHOLE],
  [prefixOf('podranges.skein.io'), WHOLE],
  [prefixOf('RuntimeClass'), WHOLE],
  [prefixOf('CSIDriver'), WHOLE],
  [prefixOf('ClusterTrustBundle'), WHOLE],
  [prefixOf('Namespace'), projection(reduceNamespace)],
  [prefixOf('Node'), projection(reduceNode)],
  [MEMBERS_PREFIX, projection(({ start: _, incarnation: __, ...place }: MemberRecord) => place)],
  [WORKERS_PREFIX, WHOLE],
  [API_NAMES_PREFIX, WHOLE],
  [NETWORK_PREFIX, WHOLE],
]);

/** The configuration of every node's resolver. */
export const DNS_CONFIG_KEYS: readonly Key[] = [...CONFIG_MAPS, ASSIGNMENT_CONFIG_MAP.name].map(
  (name) => keyOf('ConfigMap', name, 'kube-system'),
);

/** Returns the projection of a key that every worker holds; undefined for any other. */
export const sharedProjection = (key: Key): Projection | undefined =>
  SHARED.get(resourcePrefixOf(key));
