/** Chooses the few fields that describe an object at a glance. */

import type { Container, Ingress, Node, Service } from '../../../resources/generated/kinds.ts';
import { selectorOf } from '../../api/selector.ts';
import type { KubeObject, ObjectRef } from '../../api/types.ts';
import { amountOf, formatAmount } from '../../ui/amount.ts';
import { groupKindOf, isFields, valueAt } from '../common/values.ts';

type Fact = { readonly label: string; readonly text: string; readonly link?: ObjectRef };
/** A path, or a function of the object. */
type Source = string | ((object: never) => unknown);

const OTHER_FACTS_MAX = 16;
const TEXT_LENGTH_MAX = 300;

const images = (path: string) => (object: KubeObject) =>
  valueAt<Container[]>(object, `${path}.spec.containers`)?.map(({ image }) => image);
const share = (part: string, whole: string) => (object: KubeObject) =>
  `${valueAt(object, part) ?? 0} of ${valueAt(object, whole) ?? 0}`;

const addresses = ({ status }: Service | Ingress) =>
  status?.loadBalancer?.ingress?.map(({ ip, hostname }) => ip ?? hostname);
/** A field of each item of a list in a custom resource, which may have any shape. */
const each = (path: string, field: string) => (object: KubeObject) =>
  [valueAt(object, path) ?? []].flat().map((item) => textOf(valueAt(item, field)));

const REPLICATED = {
  Ready: share('status.readyReplicas', 'spec.replicas'),
  'Up to date': 'status.updatedReplicas',
  Images: images('spec.template'),
  Selector: selectorOf,
};

const SOURCES: Readonly<Record<string, Readonly<Record<string, Source>>>> = {
  Pod: {
    Phase: 'status.phase',
    Reason: 'status.message',
    Node: 'spec.nodeName',
    Address: 'status.podIP',
    'Service account': 'spec.serviceAccountName',
    'Quality of service': 'status.qosClass',
    'Restart policy': 'spec.restartPolicy',
  },
  'Deployment.apps': { ...REPLICATED, Strategy: 'spec.strategy.type', Paused: 'spec.paused' },
  'StatefulSet.apps': { ...REPLICATED, Strategy: 'spec.updateStrategy.type' },
  'ReplicaSet.apps': REPLICATED,
  'DaemonSet.apps': {
    ...REPLICATED,
    Ready: share('status.numberReady', 'status.desiredNumberScheduled'),
    'Up to date': 'status.updatedNumberScheduled',
  },
  'Job.batch': {
    Succeeded: 'status.succeeded',
    Completions: 'spec.completions',
    Active: 'status.active',
    Failed: 'status.failed',
    Images: images('spec.template'),
  },
  'CronJob.batch': {
    Schedule: 'spec.schedule',
    'Time zone': 'spec.timeZone',
    Suspended: 'spec.suspend',
    'Last run': 'status.lastScheduleTime',
    Images: images('spec.jobTemplate.spec.template'),
  },
  Service: {
    Type: 'spec.type',
    'Cluster IP': 'spec.clusterIPs',
    'External name': 'spec.externalName',
    'Load balancer': addresses,
    Ports: ({ spec }: Service) =>
      spec?.ports?.map(
        ({ port, protocol, targetPort, nodePort }) =>
          `${port}${nodePort ? `:${nodePort}` : ''}/${protocol} → ${targetPort}`,
      ),
    Selector: selectorOf,
  },
  'Ingress.networking.k8s.io': { Class: 'spec.ingressClassName', Address: addresses },
  'Gateway.gateway.networking.k8s.io': {
    Class: 'spec.gatewayClassName',
    Address: each('status.addresses', 'value'),
    Listeners: each('spec.listeners', 'name'),
  },
  'HTTPRoute.gateway.networking.k8s.io': {
    Hosts: 'spec.hostnames',
    Parents: each('spec.parentRefs', 'name'),
  },
  Node: {
    Scheduling: ({ spec }: Node) => (spec?.unschedulable ? 'Cordoned' : 'Takes new pods'),
    Addresses: ({ status }: Node) => status?.addresses?.map(({ address }) => address),
    Taints: ({ spec }: Node) =>
      spec?.taints?.map(({ key, value, effect }) => `${key}${value ? `=${value}` : ''}:${effect}`),
    Allocatable: ({ status }: Node) => readable(status?.allocatable),
    Version: 'status.nodeInfo.kubeletVersion',
    System: 'status.nodeInfo.osImage',
    Runtime: 'status.nodeInfo.containerRuntimeVersion',
  },
  PersistentVolumeClaim: {
    Phase: 'status.phase',
    Requested: 'spec.resources.requests.storage',
    Capacity: 'status.capacity.storage',
    'Access modes': 'spec.accessModes',
    'Storage class': 'spec.storageClassName',
    Volume: 'spec.volumeName',
  },
  'Site.skein.io': {
    Version: 'status.summary.versions',
    'Ready nodes': 'status.summary.nodes',
    'Last backup': 'status.summary.lastBackupTime',
    'Last contact': 'status.lastContactTime',
    Key: 'spec.key',
  },
  'Bundle.skein.io': {
    Phase: 'status.phase',
    Revision: 'status.revision',
    Wave: 'status.waveProgress',
    Sites: 'status.sites',
    Selector: 'spec.selector.matchLabels',
  },
  Secret: { Type: 'type', Immutable: 'immutable' },
  ConfigMap: { Immutable: 'immutable' },
};

const LINKS: Readonly<Record<string, Omit<ObjectRef, 'name'>>> = {
  Node: { apiVersion: 'v1', kind: 'Node' },
  Volume: { apiVersion: 'v1', kind: 'PersistentVolume' },
  'Storage class': { apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass' },
};

/** The facts that have a value. A kind without an entry above shows its first simple fields. */
export function factsOf(object: KubeObject): Fact[] {
  const sources = Object.entries(SOURCES[groupKindOf(object)] ?? {});
  const values = sources.map(([label, source]): [string, unknown] => [
    label,
    typeof source === 'string' ? valueAt(object, source) : source(object as never),
  ]);
  return (values.length > 0 ? values : fieldsOf(object))
    .map(([label, value]) => {
      const [text, kind] = [textOf(value), LINKS[label]];
      return { label, text, ...(kind && { link: { ...kind, name: text } }) };
    })
    .filter(({ text }) => text !== '')
    .slice(0, OTHER_FACTS_MAX);
}

/**
 * Formats byte quantities in a suitable unit, and omits those that are zero, such as huge pages.
 */
function readable(resources: Readonly<Record<string, string | number>> = {}) {
  return Object.fromEntries(
    Object.entries(resources).flatMap(([name, quantity]) => {
      if (!/^(memory|ephemeral-storage|hugepages-.*)$/.test(name)) return [[name, quantity]];
      const bytes = amountOf(quantity);
      return bytes === 0 ? [] : [[name, formatAmount('memory', bytes)]];
    }),
  );
}

function fieldsOf({ apiVersion: _, kind: __, metadata: ___, ...rest }: KubeObject) {
  return Object.entries<unknown>(rest).flatMap(([name, value]): [string, unknown][] =>
    isFields(value) && (name === 'spec' || name === 'status')
      ? Object.entries(value).map(([field, inner]) => [`${name}.${field}`, inner])
      : [[name, value]],
  );
}

/** A scalar, or a list or map of scalars, in one line; empty for anything deeper. */
export function textOf(value: unknown): string {
  if (value === undefined || value === null) return '';
  const entries = typeof value === 'object' ? Object.entries(value) : [['', value] as const];
  if (entries.some(([, item]) => typeof item === 'object')) return '';
  const text = entries
    .map(([key, item]) => (isFields(value) ? `${key}: ${item}` : item))
    .join(', ');
  return text.length > TEXT_LENGTH_MAX ? `${text.slice(0, TEXT_LENGTH_MAX)}…` : text;
}
