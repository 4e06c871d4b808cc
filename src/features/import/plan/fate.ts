/** Whether an object of the old cluster moves, and with which change. Pure. */

import { controllerOf } from '../../../../agents/common/owners.ts';
import { GATEWAY_CONTROLLER } from '../../../../agents/common/routing/ingress-services.ts';
import { CLAIMS, isFinished, type Saved, whyLeft } from '../../../extension/portable.ts';
import { adviceForGroup } from '../../../resources/foreign/object-settings.ts';
import type { KindMap } from '../../../resources/generated/kinds.ts';
import { INGRESS_CONTROLLER } from '../../../resources/networking/ingress-class.ts';
import { isImportHelper } from '../../../resources/storage/imported-claims.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { STOPPED } from '../claim-copies.ts';
import type { Inventory } from '../clusters/inventory.ts';
import type { Both } from '../clusters/read-clusters.ts';
import {
  DEFINITIONS,
  groupOf,
  INGRESS_CLASSES,
  JOBS,
  STORAGE_CLASSES,
  VOLUMES,
} from '../clusters/resources.ts';
import { isBareDefaultAccount, isGeneratedToken } from './content.ts';
import { objectSetOwner, partOf } from './parts.ts';
import { type Change, changeOfClaim, changeOfClass, changeOfVolume, isShared } from './storage.ts';

export type Fate =
  /** Whether the object moves unchanged is not decided here, but by `verdict.ts`. */
  | { readonly fate: 'moves'; readonly change: Change | undefined }
  | { readonly fate: 'replaced' | 'left' | 'unsupported'; readonly reason: string };

const REASONS = {
  derived: 'a controller makes it again',
  volume: 'its claim gets a new volume',
  ending: 'it is being deleted',
  record: 'it belongs to the old cluster itself',
} as const;

const OF_THE_MACHINES =
  /^(nodes$|(csinodes|csistoragecapacities|volumeattachments|ipaddresses|servicecidrs|\w+requests|resourceslices|leasecandidates|storageversion\w+)\.[\w.]+\.k8s\.io$)/;
/** The kinds of skein.io that Skein writes to report its state, and that no user writes. */
const SKEINS_RECORDS =
  /^(manifests|replicatedvolumes|backupruns|restores|upgrades|bundlerevisions|sitebundles|injections|experimentrecords)\.skein\.io$/;
const DEFAULT_ROLES =
  /^system:|^(cluster-admin|admin|edit|view|extension-apiserver-authentication-reader)$/;
const GATEWAY_CLASSES = 'gatewayclasses.gateway.networking.k8s.io';

/** Returns a function that decides the fate of each object of the old cluster. */
export function fatesIn(clusters: Both<Inventory>): (saved: Saved) => Fate {
  const accounts = controllerAccountsOf(clusters.source);
  return (saved) => {
    const problem = whyImpossible(saved, clusters.source);
    if (problem !== undefined) return { fate: 'unsupported', reason: problem };
    const left = whyStaying(saved, clusters.source, accounts);
    if (left !== undefined) return { fate: 'left', reason: REASONS[left] };
    const change = changeOf(saved, clusters);
    const part = change ? undefined : partOf(saved);
    if (part) return { fate: 'replaced', reason: `${part.name}, by ${part.by}` };
    const unserved = whyUnserved(saved, clusters);
    if (unserved !== undefined) return { fate: 'unsupported', reason: unserved };
    return { fate: 'moves', change };
  };
}

function whyStaying(
  saved: Saved,
  source: Inventory,
  controllerAccounts: ReadonlySet<string>,
): keyof typeof REASONS | undefined {
  const { resource, object } = saved;
  const { name, namespace, annotations = {} } = object.metadata;
  if (isImportHelper(object) || OF_THE_MACHINES.test(resource) || SKEINS_RECORDS.test(resource))
    return 'record';
  if (objectSetOwner(saved, 'HelmChart') || isBareDefaultAccount(saved)) return 'derived';
  if (isDefaultPolicy(object) && !partOf(saved)) return 'record';
  if (annotations['apf.kubernetes.io/autoupdate-spec'] === 'true') return 'record';
  if ('control-plane.alpha.kubernetes.io/leader' in annotations) return 'record';
  const left = whyLeft(saved);
  if (left === 'finished' || (left === 'derived' && isOperatorsRun(saved))) return undefined;
  if (left !== undefined) return left;
  const isKubernetes = namespace === 'default' && name === 'kubernetes';
  switch (resource) {
    case 'services':
    case 'endpointslices.discovery.k8s.io':
      return isKubernetes ? 'record' : undefined;
    case 'endpoints': {
      const selector = source.find<KindMap['Service']>('services', name, namespace)?.spec.selector;
      return isKubernetes || selector ? 'derived' : undefined;
    }
    case 'serviceaccounts':
      return controllerAccounts.has(`${namespace}/${name}`) ? 'record' : undefined;
    case 'secrets': {
      const { type = '' } = object as KindMap['Secret'];
      const account = annotations['kubernetes.io/service-account.name'] ?? '';
      return type.startsWith('skein.io/') || isGeneratedToken(name, account) ? 'record' : undefined;
    }
    case VOLUMES:
      return isShared(object as KindMap['PersistentVolume'], source) ? undefined : 'volume';
    default:
      return undefined;
  }
}

/**
 * True for a finished Job of an operator, which would create and so run a missing Job again. A
 * CronJob does not, because its copy has the time of the last run.
 */
function isOperatorsRun(saved: Saved): boolean {
  const { kind = '' } = controllerOf(saved.object) ?? {};
  return saved.resource === JOBS && isFinished(saved) && !['CronJob', 'HelmChart'].includes(kind);
}

/** Why an object that a user has made cannot move: it would do harm or have no effect in Skein. */
function whyImpossible(saved: Saved, source: Inventory): string | undefined {
  const { resource, object } = saved;
  const { name, namespace } = object.metadata;
  if (isImportHelper(object)) return undefined;
  if (/networkpolicies\.(.*projectcalico\.org|cilium\.io)$/.test(resource))
    return 'nothing enforces it in Skein; write it as a NetworkPolicy of networking.k8s.io';
  if (partOf(saved)) return undefined;
  if (/\.(skein\.io|chaos-mesh\.org)$/.test(resource) && !SKEINS_RECORDS.test(resource))
    return 'it would act in both clusters; create it in Skein after the move';
  switch (resource) {
    case 'podsecuritypolicies.policy':
      return 'nothing enforces it in Skein; label its namespaces with pod-security.kubernetes.io/enforce';
    case 'volumesnapshots.snapshot.storage.k8s.io':
      return 'the data of snapshots is not copied; restore it to a claim in the old cluster first';
    case 'helmchartconfigs.helm.cattle.io':
      return `${namespace}/${name}` === 'kube-system/traefik'
        ? "Traefik's settings are not read: middlewares on its entry points protect nothing in Skein, so put their replacements into the IngressClass's parameters"
        : undefined;
    case VOLUMES: {
      const volume = object as KindMap['PersistentVolume'];
      return volume.status?.phase === 'Bound' || isShared(volume, source)
        ? undefined
        : 'it has no claim, so its data is not copied; bind a claim to it if you need that';
    }
    case 'pods': {
      const { spec } = object as KindMap['Pod'];
      if (whyLeft(saved)) return undefined;
      if (spec.schedulingGates?.some((gate) => gate.name !== STOPPED))
        return 'its copy would start without its scheduling gates; create it in Skein after the move';
      if ((spec.restartPolicy ?? 'Always') === 'Always') return undefined;
      return 'it runs once, and would run a second time; let it end in the old cluster';
    }
    default:
      return undefined;
  }
}

function changeOf(saved: Saved, clusters: Both<Inventory>): Change | undefined {
  const { resource, object } = saved;
  if (resource === STORAGE_CLASSES)
    return changeOfClass(object as KindMap['StorageClass'], clusters);
  // Keep the classes of a controller that Skein replaces, because Ingresses and Gateways refer to
  // them, and point them to the built-in controller.
  if (partOf(saved)) {
    const reason = 'the built-in controller serves it';
    if (resource === INGRESS_CLASSES)
      return { patch: { spec: { controller: INGRESS_CONTROLLER, parameters: null } }, reason };
    const spec = { controllerName: GATEWAY_CONTROLLER, parametersRef: null };
    return resource === GATEWAY_CLASSES ? { patch: { spec }, reason } : undefined;
  }
  switch (resource) {
    case CLAIMS:
      return changeOfClaim(object as KindMap['PersistentVolumeClaim'], clusters);
    case VOLUMES:
      return changeOfVolume(object as KindMap['PersistentVolume']);
    case JOBS: {
      const reason = isFinished(saved)
        ? 'it has finished, and stays, since its manifest would run it again if it were deleted'
        : 'it is suspended, so that it does not run twice; resume it unless it ends in the old cluster';
      return { patch: { spec: { ttlSecondsAfterFinished: null } }, reason };
    }
    case 'services':
      return { patch: {}, reason: 'it gets another cluster IP' };
    case 'secrets':
      return (object as KindMap['Secret']).type === 'kubernetes.io/service-account-token'
        ? { patch: {}, reason: 'it gets a new token; give that to whoever uses the old one' }
        : undefined;
    default:
      return undefined;
  }
}

function whyUnserved(saved: Saved, { source, target }: Both<Inventory>): string | undefined {
  const { resource, object } = saved;
  if (target.versions.get(resource)?.includes(object.apiVersion ?? '')) return undefined;
  const definition = source.find(DEFINITIONS, resource);
  const isComing =
    definition !== undefined &&
    !target.versions.has(resource) &&
    !partOf({ resource: DEFINITIONS, object: definition });
  if (isComing) return undefined;
  const advice = adviceForGroup(groupOf(resource)) ?? 'write it in a kind and version that it has';
  return `Skein does not serve ${object.kind} of ${object.apiVersion}: ${advice}`;
}

/**
 * True for Kubernetes' default roles and bindings. The name is checked too, because users copy the
 * bootstrapping label into roles of their own.
 */
function isDefaultPolicy({ metadata: { name, labels = {} } }: KubeObject): boolean {
  return 'kubernetes.io/bootstrapping' in labels && DEFAULT_ROLES.test(name);
}

/** `namespace/name` of the accounts of Kubernetes' controllers, which its default policy names. */
function controllerAccountsOf(source: Inventory): ReadonlySet<string> {
  const subjects = ['rolebindings', 'clusterrolebindings']
    .flatMap((plural) => source.all<KindMap['RoleBinding']>(`${plural}.rbac.authorization.k8s.io`))
    .filter(isDefaultPolicy)
    .flatMap((binding) => binding.subjects ?? [])
    .filter(({ namespace }) => namespace === 'kube-system');
  return new Set(subjects.map(({ namespace, name }) => `${namespace}/${name}`));
}
