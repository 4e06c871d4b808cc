/** Optional admission plugins for pods. */

import { formatSelector, parseLabelSelector } from '../../resources/common/labels.ts';
import { isExtended } from '../../resources/common/resource-names.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import type { KubeObject } from '../../resources/types.ts';
import { objectKey } from '../../store/keys.ts';
import { badRequest } from '../status.ts';
import { type AdmissionPlugin, type AdmissionRequest, refuse, writing } from './types.ts';

const SELECTOR_ANNOTATION = 'scheduler.alpha.kubernetes.io/node-selector';

/** AlwaysPullImages: prevents use of images that were pulled with other users' credentials. */
export const alwaysPullImages: AdmissionPlugin = {
  name: 'AlwaysPullImages',
  handles: writing('', 'Pod', 'create', 'update'),
  mutate(request) {
    if (!hasNewImage(request)) return;
    const pod = request.object as Pod;
    for (const container of containersOf(pod)) container.imagePullPolicy = 'Always';
    for (const { image } of pod.spec.volumes ?? []) if (image) image.pullPolicy = 'Always';
  },
};

/**
 * True for a new pod, and for an update to an image that the pod did not have. Validation refuses
 * that update if the pod has another pull policy, since the policy is immutable.
 */
function hasNewImage({ object, old }: AdmissionRequest): boolean {
  if (old === undefined) return true;
  const known = new Set(containersOf(old as Pod).map(({ image }) => image));
  return containersOf(object as Pod).some(({ image }) => !known.has(image));
}

function containersOf({ spec }: Pod) {
  return [...spec.containers, ...(spec.initContainers ?? [])];
}

/** PodNodeSelector: a namespace's annotation restricts its pods to some nodes. */
export const podNodeSelector: AdmissionPlugin = {
  name: 'PodNodeSelector',
  handles: writing('', 'Pod', 'create'),
  mutate(request) {
    const { spec } = request.object as Pod;
    const wanted = namespaceSelector(request);
    const own = spec.nodeSelector ?? {};
    if (Object.entries(wanted).some(([label, value]) => (own[label] ?? value) !== value)) {
      refuse(request, 'pod node label selector conflicts with its namespace node label selector');
    }
    const merged = { ...own, ...wanted };
    const { podNodeSelectors } = request.verbs.settings;
    const allowed = labelsOfSelector(
      podNodeSelectors.get(request.object.metadata.namespace ?? '') ?? '',
    );
    const isAllowed = Object.entries(merged).every(([label, value]) => allowed[label] === value);
    if (!isAllowed && Object.keys(allowed).length > 0) {
      refuse(request, 'pod node label selector labels conflict with its namespace whitelist');
    }
    if (Object.keys(merged).length > 0) spec.nodeSelector = merged;
  },
};

function namespaceSelector({ verbs, object }: AdmissionRequest): Record<string, string> {
  const name = object.metadata.namespace ?? '';
  const namespace = verbs.store.get(objectKey({ group: '', plural: 'namespaces', name }));
  const { annotations } = (namespace?.object as KubeObject | undefined)?.metadata ?? {};
  const byDefault = verbs.settings.podNodeSelectors.get('clusterDefaultNodeSelector') ?? '';
  return labelsOfSelector(annotations?.[SELECTOR_ANNOTATION] ?? byDefault);
}

/** The labels of a selector like `disk=ssd,zone=a`. Throws 400 for any other. */
export function labelsOfSelector(text: string): Record<string, string> {
  const parsed = parseLabelSelector(text);
  if (parsed.kind === 'invalid') throw badRequest(parsed.message);
  const strange = parsed.selector.find(({ operator }) => operator !== '=');
  if (strange !== undefined) throw badRequest(`invalid selector: ${formatSelector([strange])}`);
  return Object.fromEntries(parsed.selector.map(({ key, values }) => [key, values[0] ?? '']));
}

/**
 * ExtendedResourceToleration: nodes with special devices are tainted with the resource's name; pods
 * that request it get the toleration.
 */
export const extendedResourceToleration: AdmissionPlugin = {
  name: 'ExtendedResourceToleration',
  handles: writing('', 'Pod', 'create', 'update'),
  mutate({ object }) {
    const pod = object as Pod;
    const names = containersOf(pod)
      .flatMap(({ resources }) => Object.keys(resources?.requests ?? {}))
      .filter(isExtended);
    const present = pod.spec.tolerations ?? [];
    const added = [...new Set(names)]
      .sort()
      .map((key) => ({ key, operator: 'Exists', effect: 'NoSchedule' }))
      .filter(
        ({ key, effect }) => !present.some((one) => one.key === key && one.effect === effect),
      );
    if (added.length > 0) pod.spec.tolerations = [...present, ...added];
  },
};
