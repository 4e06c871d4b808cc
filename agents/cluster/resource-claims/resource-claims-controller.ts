/** Creates the ResourceClaims of pods from templates, and releases claims whose pods have ended. */

import { keyOf, parseKey } from '../../../src/client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import {
  CLAIM_FINALIZER,
  claimNameOf,
  claimNamesOf,
  isReservedForPod,
  withConsumer,
} from '../../../src/resources/common/device-claims.ts';
import type { Pod, PodResourceClaim, ResourceClaim } from '../../common/kinds.ts';
import { controllerOf, controllerReference } from '../../common/owners.ts';
import { deleteIfPresent } from '../../common/writes.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { addOwnerIndex, ownedBy } from '../common/owner-index.ts';
import { isPodFinished } from '../common/pods.ts';

const NAME = 'resource-claims';
const ENTRY_ANNOTATION = 'resource.kubernetes.io/pod-claim-name';
/** Index of pods by the keys of their claims and templates. */
const BY_SOURCE = 'resource-claims/source';
const WITH_CLAIMS = ['resourceClaims'];
/** Leaves room for the random suffix in a name of 63 characters. */
const PREFIX_MAX = 57;
const DONE = { kind: 'done' } as const;

/** Creates the resource claim controller. */
export function createResourceClaimsController(deps: ControllerDeps) {
  const account = 'resource-claim-controller';
  return controller(deps, { name: NAME, component: 'resource_claim', account }, run);
}

async function run(context: ControllerContext): Promise<void> {
  const { client } = context;
  const pods = client.informer('Pod');
  addOwnerIndex(client.informer('ResourceClaim'));
  pods.addIndex(BY_SOURCE, sourceKeysOf, WITH_CLAIMS);
  const users = (source: Pick<Pod, 'metadata'>) =>
    pods.byIndex(BY_SOURCE, keyOf(source)).map(keyOf);
  const ofPods = runReconciler({
    ...context,
    name: `${NAME}-of-pods`,
    watches: [
      {
        kind: 'Pod',
        keys: OWN_KEY,
        prefilter: WITH_CLAIMS,
        filter: ({ type }) => type !== 'deleted',
      },
      { kind: 'ResourceClaim', keys: users, since: 'now' },
      { kind: 'ResourceClaimTemplate', keys: users, since: 'now' },
    ],
    reconcile: (key) => reconcilePod(context, key),
  });
  const ofClaims = runReconciler({
    ...context,
    name: NAME,
    watches: [
      { kind: 'ResourceClaim', keys: OWN_KEY },
      { kind: 'Pod', keys: sourceKeysOf, prefilter: WITH_CLAIMS, since: 'now' },
    ],
    reconcile: (key) => reconcileClaim(client, key),
  });
  await Promise.all([ofPods.stopped, ofClaims.stopped]);
}

/**
 * The keys of a pod's claims and templates. A claim and a template with the same name share a key,
 * which only costs a reconcile that does nothing.
 */
function sourceKeysOf(pod: Pod): readonly string[] {
  const { resourceClaims = [] } = pod.spec;
  const templates = resourceClaims.flatMap((entry) => entry.resourceClaimTemplateName ?? []);
  return [...claimNamesOf(pod), ...templates].map((name) => `${pod.metadata.namespace}/${name}`);
}

async function reconcilePod(
  { client, events }: ControllerContext,
  key: string,
): Promise<ReconcileResult> {
  const pod = client.informer('Pod').get(parseKey(key));
  if (pod === undefined || pod.metadata.deletionTimestamp || isPodFinished(pod)) return DONE;
  const { metadata } = pod;
  for (const entry of pod.spec.resourceClaims ?? []) {
    const name = claimNameOf(pod, entry);
    if (name === null) continue;
    const claim = name && client.informer('ResourceClaim').get({ ...metadata, name });
    if (claim) {
      if (!pod.spec.nodeName || !claim.status?.allocation || isReservedForPod(claim, pod)) continue;
      await client.updateStatus('ResourceClaim', withConsumer(claim, pod));
    } else if (entry.resourceClaimTemplateName !== undefined) {
      await instantiate(client, pod, entry).catch((error: unknown) => {
        const text = `PodResourceClaim ${entry.name}: ${messageOf(error)}`;
        events.event(
          { apiVersion: 'v1', kind: 'Pod', metadata },
          'Warning',
          'FailedResourceClaimCreation',
          text,
        );
        throw error;
      });
    }
  }
  return DONE;
}

/** Creates the claim of an entry unless it exists, and records its name in the pod's status. */
async function instantiate(client: Client, pod: Pod, entry: PodResourceClaim): Promise<void> {
  const claim =
    ownedBy(client.informer('ResourceClaim'), pod).find(
      ({ metadata }) => metadata.annotations?.[ENTRY_ANNOTATION] === entry.name,
    ) ?? (await client.create('ResourceClaim', claimFromTemplate(client, pod, entry)));
  const resourceClaimStatuses = [{ name: entry.name, resourceClaimName: claim.metadata.name }];
  const body = { metadata: { uid: pod.metadata.uid }, status: { resourceClaimStatuses } };
  await client.patch('Pod', pod.metadata, { type: 'strategic', body }, { subresource: 'status' });
}

function claimFromTemplate(client: Client, pod: Pod, entry: PodResourceClaim): ResourceClaim {
  const { namespace } = pod.metadata;
  const name = entry.resourceClaimTemplateName ?? '';
  const template = client.informer('ResourceClaimTemplate').get({ namespace, name });
  if (template === undefined) throw new Error(`resource claim template "${name}" not found`);
  const { metadata, spec } = template.spec;
  const prefix = `${pod.metadata.name}-${entry.name}`.slice(0, PREFIX_MAX).replace(/\.$/, '');
  return {
    metadata: {
      ...metadata,
      name: '',
      generateName: `${prefix}-`,
      namespace,
      annotations: { ...metadata?.annotations, [ENTRY_ANNOTATION]: entry.name },
      ownerReferences: [controllerReference(pod, 'v1', 'Pod')],
    },
    spec,
  };
}

async function reconcileClaim(client: Client, key: string): Promise<ReconcileResult> {
  const claim = client.informer('ResourceClaim').get(parseKey(key));
  if (claim === undefined) return DONE;
  const { namespace, finalizers = [], deletionTimestamp } = claim.metadata;
  const { reservedFor = [] } = claim.status ?? {};
  // Claims and pods are read from the same replica. So if a claim names a pod that the cache lacks,
  // the pod is gone; it cannot be a pod that has yet to arrive.
  const mayRun = ({ name, uid }: { readonly name: string; readonly uid: string }) => {
    const pod = client.informer('Pod').get({ namespace, name });
    if (pod?.metadata.uid !== uid || isPodFinished(pod)) return false;
    return pod.metadata.deletionTimestamp === undefined || Boolean(pod.spec.nodeName);
  };
  const staying = reservedFor.filter(
    (one) => one.apiGroup || one.resource !== 'pods' || mayRun(one),
  );
  const hasShrunk = staying.length < reservedFor.length;
  const isUnused = staying.length === 0;
  if (isUnused && finalizers.includes(CLAIM_FINALIZER) && (hasShrunk || deletionTimestamp)) {
    const free = await client.updateStatus('ResourceClaim', { ...claim, status: {} });
    const metadata = {
      ...free.metadata,
      finalizers: finalizers.filter((one) => one !== CLAIM_FINALIZER),
    };
    await client.update('ResourceClaim', { ...free, metadata });
  } else if (hasShrunk) {
    const status = { ...claim.status, reservedFor: staying };
    await client.updateStatus('ResourceClaim', { ...claim, status });
  }
  const owner = controllerOf(claim);
  const isOfPod = owner?.apiVersion === 'v1' && owner.kind === 'Pod';
  if (isUnused && !deletionTimestamp && isOfPod && !mayRun(owner)) {
    await deleteIfPresent(client, 'ResourceClaim', claim);
  }
  return DONE;
}
