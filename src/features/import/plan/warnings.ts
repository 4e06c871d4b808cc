/** What will not work in an object that moves, although Skein's API accepts it. Pure. */

import { admitsNode } from '../../../../agents/common/node-selectors.ts';
import { CLAIMS, type Saved } from '../../../extension/portable.ts';
import type { KindMap, Node, PodSpec } from '../../../resources/generated/kinds.ts';
import type { Inventory } from '../clusters/inventory.ts';
import type { Both } from '../clusters/read-clusters.ts';
import { HELM_CHARTS, VOLUMES } from '../clusters/resources.ts';
import { mutatesPods } from './guards.ts';
import { objectSetOwner, partOf } from './parts.ts';
import { isReadOnly, isShared } from './storage.ts';
import { podSpecOf } from './writers.ts';

type Chart = {
  readonly metadata: { readonly name: string; readonly namespace?: string | undefined };
  readonly spec?: Partial<Record<'chart' | 'repo' | 'version' | 'targetNamespace', string>>;
};

const IPV4 = /\b\d{1,3}(\.\d{1,3}){3}\b/g;
const RUNTIME_CLASSES = 'runtimeclasses.node.k8s.io';

/**
 * Returns a function that lists the warnings for one object. Its `copy` is the object as it will
 * run in Skein, where the user may have corrected the problem already.
 */
export function warningsIn(clusters: Both<Inventory>): (original: Saved, copy: Saved) => string[] {
  const unpulled = unpulledImages(clusters);
  const services = new Map(
    clusters.source
      .all<KindMap['Service']>('services')
      .map(({ metadata, spec }) => [spec.clusterIP, `${metadata.name}.${metadata.namespace}`]),
  );
  return (original, copy) => {
    const spec = podSpecOf(copy);
    const text = JSON.stringify(spec ?? (copy.resource === 'configmaps' && copy.object));
    const addresses = [...new Set(text.match(IPV4))].filter((address) => services.has(address));
    return [
      ...(spec ? ofPlacement(copy, spec, clusters) : []),
      ...(spec ? ofHost(spec, unpulled, clusters) : []),
      ...addresses.map(
        (address) =>
          `it names the cluster IP ${address}, which changes; write ${services.get(address)}`,
      ),
      ...ofKind(original, clusters.source),
    ];
  };
}

function ofPlacement({ resource }: Saved, spec: PodSpec, { source, target }: Both<Inventory>) {
  // A pod's nodeName was written by the scheduler, so it is no constraint from the user.
  const nodeName = resource === 'pods' ? undefined : spec.nodeName;
  const fits = (node: Node) =>
    admitsNode(spec, node) && (nodeName ?? node.metadata.name) === node.metadata.name;
  const former = source.all<Node>('nodes').filter(fits);
  if (former.length === 0 || target.all<Node>('nodes').some(fits)) return [];
  const names = former.map(({ metadata }) => metadata.name).join(', ');
  const remedy = "label one of Skein's nodes, or change its nodeSelector, affinity or nodeName";
  return [
    `it selects the old nodes (${names}) and none of Skein's, so it will not start; ${remedy}`,
  ];
}

function ofHost(spec: PodSpec, unpulled: ReadonlySet<string>, { source, target }: Both<Inventory>) {
  const warnings: string[] = [];
  const paths = (spec.volumes ?? []).flatMap(({ hostPath }) => hostPath?.path ?? []);
  if (paths.length > 0)
    warnings.push(`it mounts ${paths.join(', ')} of its node; copy what it needs there by hand`);
  for (const image of new Set(containersOf(spec).map((one) => one.image ?? ''))) {
    if (!unpulled.has(image)) continue;
    warnings.push(`its image ${image} came from no registry; export it, and run skein image load`);
  }
  const { runtimeClassName: name } = spec;
  const runtime = source.find(RUNTIME_CLASSES, name ?? '');
  if (
    runtime &&
    partOf({ resource: RUNTIME_CLASSES, object: runtime }) &&
    !target.find(RUNTIME_CLASSES, name ?? '')
  )
    warnings.push(`Skein lacks its RuntimeClass ${name}; add the runtime to Docker, and create it`);
  return warnings;
}

function ofKind(saved: Saved, source: Inventory): string[] {
  const { resource, object } = saved;
  const { labels = {}, name } = object.metadata;
  if (resource === HELM_CHARTS) return ofChart(saved);
  if (mutatesPods(saved))
    return ['the import creates it last, so restart the pods that it should have changed'];
  if (resource === CLAIMS) {
    const { volumeName = '' } = (object as KindMap['PersistentVolumeClaim']).spec;
    const volume = source.find<KindMap['PersistentVolume']>(VOLUMES, volumeName);
    return volume && isReadOnly(volume) && !isShared(volume, source)
      ? ['its old volume is read-only, and its new volume is not; set readOnly in its pods']
      : [];
  }
  if (resource === 'namespaces' && labels['pod-security.kubernetes.io/enforce'] === 'restricted') {
    const hasClaims = source.all(CLAIMS).some((one) => one.metadata.namespace === name);
    return hasClaims
      ? ['its Pod Security level restricted refuses the pods that copy its claims']
      : [];
  }
  return [];
}

function ofChart(saved: Saved): string[] {
  const { metadata, spec = {} } = saved.object as Chart;
  const { chart = '', repo, version, targetNamespace = metadata.namespace } = spec;
  const warnings: string[] = [];
  if (chart.includes('/static/charts/'))
    warnings.push(`copy ${chart.split('/').at(-1)} to /etc/skein/charts on each replica`);
  if (!version && (repo || chart.startsWith('oci://'))) {
    const file = objectSetOwner(saved, 'Addon') ? 'its file in the old cluster' : 'the old cluster';
    warnings.push(`Skein will upgrade it to the newest chart; first set spec.version in ${file}`);
  }
  if (![targetNamespace, 'kube-system'].includes(metadata.namespace))
    warnings.push(`outside kube-system it has no rights in ${targetNamespace}; grant them`);
  return warnings;
}

/** The images that the old nodes were given by hand, and that no node of Skein has. */
function unpulledImages({ source, target }: Both<Inventory>): ReadonlySet<string> {
  const short = (image: string) =>
    image.replace(/^docker\.io\/(library\/)?/, '').replace(/:latest$/, '');
  const present = new Set(
    target
      .all<Node>('nodes')
      .flatMap(({ status }) => status?.images ?? [])
      .flatMap(({ names = [] }) => names.map(short)),
  );
  const images = source.objects.flatMap((saved) => {
    const spec = podSpecOf(saved);
    if (spec === undefined) return [];
    const { status } = saved.object as KindMap['Pod'];
    // The id of a pulled image is `<repository>@<digest>`.
    const loaded = [...(status?.containerStatuses ?? []), ...(status?.initContainerStatuses ?? [])]
      .filter(({ imageID }) => imageID && !imageID.includes('@'))
      .map(({ name }) => name);
    return containersOf(spec)
      .filter(({ name, imagePullPolicy }) => imagePullPolicy === 'Never' || loaded.includes(name))
      .map(({ image = '' }) => image);
  });
  return new Set(images.filter((image) => !present.has(short(image))));
}

const containersOf = (spec: PodSpec) => [...(spec.initContainers ?? []), ...spec.containers];
