/** Renders the page of kube-state-metrics from the local replica. */

import { headerText, joinPieces, labelPair, sampleText } from '../../lib/instruments.ts';
import type { SummaryContext } from '../../resources/storage/replicated/summary.ts';
import type { KubeObject } from '../../resources/types.ts';
import { resourcePrefix } from '../../store/keys.ts';
import type { StoreReader, StoreView } from '../../store/types.ts';
import type { Query } from '../http/query.ts';
import { badRequest } from '../status.ts';
import { CLUSTER } from './cluster.ts';
import { info, labelName, type Row, type StateResource, type Value } from './families.ts';
import { NETWORKING } from './networking.ts';
import { PODS } from './pods.ts';
import { STORAGE } from './storage.ts';
import { WORKLOADS } from './workloads.ts';

/** The core's resources that have metrics. */
export const RESOURCES: readonly StateResource[] = [
  ...CLUSTER,
  PODS,
  ...WORKLOADS,
  ...STORAGE,
  ...NETWORKING,
];

/**
 * Samples are held back to group them by family, up to this size. Beyond it a family continues
 * later on the page, which Prometheus accepts; so each object is parsed once, in bounded memory.
 */
const BATCH_CHARACTERS = 4 * 1024 * 1024;
/**
 * Maximum of samples of one family for one object, so that an object with a huge list cannot block
 * the event loop.
 */
const ROWS_MAX = 5000;
/** For an object larger than this, rendering may yield to the event loop after each family. */
const LARGE_OBJECT_BYTES = 32 * 1024;

/**
 * The page at the current revision, in small pieces. Parameters: `resources` (plurals; default all)
 * and `labels` (keys for `kube_*_labels`, or `*`; default none). Throws 400.
 */
export function stateMetrics(
  store: Pick<StoreReader, 'view'>,
  query: Query,
  { ofFeatures, ...context }: SummaryContext & { readonly ofFeatures: readonly StateResource[] },
): Iterable<string> {
  const listOf = (name: string) => query.text(name)?.split(',');
  const labelKeys = new Set(listOf('labels'));
  const pages = chooseResources([...RESOURCES, ...ofFeatures], listOf('resources')).map(
    (resource) => {
      const labels = (object: KubeObject) => labelRows(object, labelKeys);
      const view = store.view(resourcePrefix(resource.group, resource.plural));
      return resourceText(
        { ...resource, families: { ...resource.families, labels } },
        view,
        context,
      );
    },
  );
  return joinPieces(pages);
}

/** `kube_pod_info` for pod and info. */
export function familyName(resource: string, suffix: string): string {
  return suffix === '' ? `kube_${resource}` : `kube_${resource}_${suffix}`;
}

function chooseResources(
  all: readonly StateResource[],
  plurals: readonly string[] | undefined,
): readonly StateResource[] {
  if (plurals === undefined) return all;
  const known = all.map(({ plural }) => plural);
  const unknown = plurals.find((plural) => !known.includes(plural));
  if (unknown === undefined) return all.filter(({ plural }) => plurals.includes(plural));
  throw badRequest(`resources: "${unknown}" has no metrics; use any of ${known.sort().join(', ')}`);
}

function* resourceText(
  resource: StateResource,
  view: StoreView,
  context: SummaryContext,
): Generator<string> {
  const families = Object.entries(resource.families).map(([suffix, read]) => {
    const name = familyName(resource.name, suffix);
    const type = suffix.endsWith('_total') ? 'counter' : 'gauge';
    const help = `The ${suffix.replaceAll('_', ' ') || 'amounts'} of each ${resource.name}.`;
    return { name, read, header: headerText({ name, type, help }), held: '' };
  });
  let heldCharacters = 0;
  function* flush(): Generator<string> {
    for (const family of families.filter(({ held }) => held !== '')) {
      yield family.header + family.held;
      family.header = family.held = '';
    }
    heldCharacters = 0;
  }
  for (const item of view.values()) {
    const object = item.glance() as KubeObject;
    const identity = identityOf(resource, object);
    for (const family of families) {
      const text = samplesText(family.name, identity, family.read(object, context));
      family.held += text;
      heldCharacters += text.length;
      if (item.bytes.length > LARGE_OBJECT_BYTES) yield '';
    }
    if (heldCharacters >= BATCH_CHARACTERS) yield* flush();
    else yield '';
  }
  yield* flush();
}

function identityOf({ name, label = name, hasUid }: StateResource, object: KubeObject): string {
  const { namespace, uid = '' } = object.metadata;
  return [
    ...(namespace ? [labelPair('namespace', namespace)] : []),
    labelPair(label, object.metadata.name),
    ...(hasUid ? [labelPair('uid', uid)] : []),
  ].join(',');
}

function samplesText(name: string, identity: string, result: Value | readonly Row[]): string {
  if (result === undefined) return '';
  if (typeof result !== 'object') return sampleText(name, [identity], Number(result));
  // Lists may repeat an entry, but a page must not repeat a series.
  const seen = new Set<string>();
  let text = '';
  for (const [labels, value] of result.slice(0, ROWS_MAX)) {
    let pairs = '';
    for (const label in labels) pairs += `,${labelPair(label, String(labels[label] ?? ''))}`;
    if (value === undefined || seen.has(pairs)) continue;
    seen.add(pairs);
    text += sampleText(name, [identity + pairs], Number(value));
  }
  return text;
}

/** `app.kubernetes.io/partOf` becomes `label_app_kubernetes_io_part_of`. */
function labelRows({ metadata }: KubeObject, keys: ReadonlySet<string>): readonly Row[] {
  if (keys.size === 0) return [];
  const labels: Record<string, string> = {};
  for (const [key, value] of Object.entries(metadata.labels ?? {})) {
    if (!keys.has(key) && !keys.has('*')) continue;
    labels[
      `label_${labelName(key)
        .replace(/([a-z\d])([A-Z])/g, '$1_$2')
        .toLowerCase()}`
    ] ??= value;
  }
  return info(labels);
}
