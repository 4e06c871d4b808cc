/**
 * Admission of PodRanges: a new range must overlap nothing, and a range in use cannot be deleted.
 */

import type { ClusterAddresses } from '../../contracts/cluster-addresses.ts';
import { parseSpan, spansOverlap } from '../../lib/address-span.ts';
import { runYielding } from '../../lib/event-loop/time-budget.ts';
import { cidrContains, cidrsOverlap, familyOf, ofFamily } from '../../lib/ip.ts';
import { invalid } from '../../resources/common/field-errors.ts';
import type { Node } from '../../resources/generated/kinds.ts';
import {
  nodesIn,
  POD_RANGE_FINALIZER,
  POD_RANGES,
  type PodRange,
  whyNoPodRange,
} from '../../resources/networking/pod-range.ts';
import { findExternalIp } from '../../resources/networking/service-ranges.ts';
import type { KubeObject } from '../../resources/types.ts';
import { internalKey } from '../../store/keys.ts';
import type { ApiContext } from '../objects/context.ts';
import { barrier } from '../objects/freshness.ts';
import { invalid as refusal, subjectOf } from '../status.ts';
import { objectsOf } from './look-up.ts';
import { type AdmissionPlugin, type AdmissionRequest, refuse, writing } from './types.ts';

type AddressPool = KubeObject & { readonly spec?: { readonly addresses?: readonly string[] } };

/** Each range adds rules to every node. */
const RANGES_MAX = 32;
const NODES_SHOWN_MAX = 5;
/**
 * Every creation of a PodRange writes this key. Of two concurrent creations, one therefore loses
 * the race and is checked again, so that they cannot overlap.
 */
const CREATION_KEY = internalKey('pod-ranges', 'creation');
const REMEDY = 'choose an unused range';

export const podRanges: AdmissionPlugin = {
  name: 'PodRanges',
  handles: writing(POD_RANGES.group, 'PodRange', 'create', 'update', 'delete'),
  mutate({ operation, object: { metadata } }) {
    if (operation !== 'create') return;
    metadata.finalizers = [...new Set([...(metadata.finalizers ?? []), POD_RANGE_FINALIZER])];
  },
  async validate(request) {
    const { operation, target, object, old } = request;
    if (operation === 'delete') return refuseInUse(request, [object]);
    const cidr = cidrOf(object);
    const immutable = 'field is immutable; add another range instead';
    const why = old ? cidr !== cidrOf(old) && immutable : await whyNotAdded(request, cidr);
    if (!why) return;
    throw refusal(subjectOf(target), object.metadata.name, [invalid('spec.cidr', cidr, why)]);
  },
};

/**
 * Refuses to delete the PodRange CustomResourceDefinition while nodes use a range. The definition
 * would stay terminating until that range is gone, and no new range could be created meanwhile.
 */
export const podRangeDefinition: AdmissionPlugin = {
  name: 'PodRangeDefinition',
  handles: writing('apiextensions.k8s.io', 'CustomResourceDefinition', 'delete'),
  async validate(request) {
    if (request.object.metadata.name !== `${POD_RANGES.plural}.${POD_RANGES.group}`) return;
    await refuseInUse(request, all(request.verbs, POD_RANGES));
  },
};

async function whyNotAdded(request: AdmissionRequest, cidr: string): Promise<string | undefined> {
  const { verbs, checks, operations } = request;
  const malformed = whyNoPodRange(cidr);
  if (malformed !== undefined) return malformed;
  const tooEarly = verbs.settings.whyNoPodRanges();
  if (tooEarly !== undefined) refuse(request, tooEarly);
  await barrier(request);
  const services = objectsOf(verbs, { group: '', plural: 'services' });
  const ofService = await runYielding(findExternalIp(services, cidr), verbs.clock);
  const last = verbs.store.get(CREATION_KEY);
  const key = CREATION_KEY;
  checks.push(last ? { key, is: 'at', revision: last.revision } : { key, is: 'absent' });
  operations.push({ op: 'put', key, value: Buffer.from('{}'), revisionOffset: -1 });
  // An object of the same name is answered with AlreadyExists.
  const ranges = all<PodRange>(verbs, POD_RANGES);
  if (ranges.some(({ metadata }) => metadata.name === request.object.metadata.name)) return;
  if (ranges.length >= RANGES_MAX) {
    refuse(request, `a cluster has at most ${RANGES_MAX} PodRanges; delete an unused one`);
  }
  const family = familyOf(cidr);
  if (ofFamily(verbs.settings.serviceCidrs, family) === undefined) {
    return `the cluster has no ${family}; add it with "skein network add-family", and restart the nodes`;
  }
  const cluster = verbs.settings.clusterAddresses();
  const rival = findInCluster(cluster, cidr) ?? findPool(verbs, cidr) ?? ofService;
  return rival && `overlaps ${rival}; ${REMEDY}`;
}

function findInCluster({ ranges, nodes }: ClusterAddresses, cidr: string): string | undefined {
  const range = ranges.find((one) => cidrsOverlap(one.cidr, cidr));
  if (range !== undefined) return `the range of the cluster's ${range.of} (${range.cidr})`;
  const node = nodes.find(({ addresses }) => addresses.some((one) => cidrContains(cidr, one)));
  return node && `an address of node ${node.name}`;
}

function findPool(verbs: ApiContext, cidr: string): string | undefined {
  const range = parseSpan(cidr);
  const pools = all<AddressPool>(verbs, { group: POD_RANGES.group, plural: 'addresspools' });
  const pool = pools.find(({ spec }) =>
    spec?.addresses?.map(parseSpan).some((span) => span && range && spansOverlap(span, range)),
  );
  return pool && `AddressPool ${pool.metadata.name}`;
}

/**
 * Refuses the deletion if a node's pod subnet lies in one of the ranges. A subnet that is allocated
 * after this check is protected by the range's finalizer.
 */
async function refuseInUse(request: AdmissionRequest, ranges: readonly PodRange[]): Promise<void> {
  await barrier(request);
  const nodes = all<Node>(request.verbs, { group: '', plural: 'nodes' });
  for (const cidr of ranges.map(cidrOf)) {
    const names = nodesIn(cidr, nodes).map(({ metadata }) => metadata.name);
    if (names.length === 0) continue;
    const more =
      names.length > NODES_SHOWN_MAX ? ` and ${names.length - NODES_SHOWN_MAX} more` : '';
    const users = `${names.slice(0, NODES_SHOWN_MAX).join(', ')}${more}`;
    refuse(
      request,
      `${cidr} holds the pod subnets of ${users}; first remove these nodes with "skein remove"`,
    );
  }
}

const cidrOf = ({ spec }: PodRange): string => String(spec?.cidr);

const all = <T>(verbs: ApiContext, resource: Parameters<typeof objectsOf>[1]): T[] =>
  objectsOf(verbs, resource).map(({ object }) => object as T);
