/**
 * pods/eviction: a delete that respects PodDisruptionBudgets. The budget's disruptionsAllowed is
 * decremented in the same transaction as the pod is deleted, so two evictions cannot use the same
 * disruption.
 */

import { isRecord } from '../../lib/is-record.ts';
import { invalid as invalidField } from '../../resources/common/field-errors.ts';
import { matchesLabelSelector } from '../../resources/common/labels.ts';
import type { Pod, PodDisruptionBudget } from '../../resources/generated/kinds.ts';
import { mayEvictUnready, needsBudget } from '../../resources/policy/evictable.ts';
import type { KubeObject, ResourceKind } from '../../resources/types.ts';
import { namespacePrefix } from '../../store/keys.ts';
import type { StoredObject } from '../../store/types.ts';
import { admitOwn } from '../admission/chain.ts';
import type { VerbRequest } from '../admission/types.ts';
import { dryRunOfDelete } from '../http/write-options.ts';
import { decodeTyped } from '../objects/body.ts';
import type { ApiContext } from '../objects/context.ts';
import { nowIso } from '../objects/context.ts';
import { apiVersionOf, encodeObject } from '../objects/encode.ts';
import { cloneJson } from '../objects/json.ts';
import { badRequest, failure, invalid } from '../status.ts';
import type { DeleteOptions, ObjectAnswer } from '../types.ts';
import { changeObject, type Plan } from './change.ts';
import { agreeOnNamespace } from './create.ts';
import { checkDeleteOptions, deletionPlanner } from './delete.ts';

const EVICTION = { group: 'policy', kind: 'Eviction', schema: 'io.k8s.api.policy.v1.Eviction' };
const IGNORE_READ_ERROR = 'ignoreStoreReadErrorWithClusterBreakingPotential';
/** Maximum of `status.disruptedPods`. */
const DISRUPTED_MAX = 2_000;
const BUDGET_RETRY_SECONDS = 10;
const EVICTED = { reason: 'EvictionByEvictionAPI', message: 'Eviction API: evicting' } as const;
const REFUSED = "Cannot evict pod as it would violate the pod's disruption budget.";

/** Evicts a pod, or returns 429 while its budget does not allow it. */
export async function createEviction(request: VerbRequest, body: unknown): Promise<ObjectAnswer> {
  const { verbs, target } = request;
  const eviction = decodeEviction(request, body);
  const own = { ...EVICTION, version: versionOf(eviction) };
  await admitOwn(request, { operation: 'create', own, object: eviction });
  const options = optionsOf(eviction);
  const { subresource: _eviction, ...pod } = target;
  const dryRun = asksForDryRun(eviction) || request.context.dryRun === true;
  const podRequest = { ...request, context: { ...request.context, dryRun }, target: pod };
  const deletion = deletionPlanner(podRequest, {
    ...options,
    webhooksCalled: true,
    disruption: EVICTED,
  });
  let evicted: Pod | undefined;
  await changeObject(podRequest, async (old, stored) => {
    evicted = old as Pod;
    const plan = await deletion(old, stored);
    return needsBudget(old as Pod) ? spendBudget(verbs, old as Pod, plan) : plan;
  });
  if (evicted && !dryRun) record(verbs, evicted);
  const status = { kind: 'Status', apiVersion: 'v1', metadata: {}, status: 'Success', code: 201 };
  return { code: 201, bytes: Buffer.from(JSON.stringify(status), 'utf8') };
}

function record({ journal }: ApiContext, { metadata, spec }: Pod): void {
  const { namespace = '', name, uid = '', deletionTimestamp } = metadata;
  if (deletionTimestamp !== undefined || !spec.nodeName) return;
  journal?.record({
    topic: 'eviction',
    subject: { apiVersion: 'v1', kind: 'Pod', namespace, name, uid },
    text: `${name} was evicted from ${spec.nodeName} through the Eviction API, as by a drain`,
  });
}

type Eviction = KubeObject & { readonly deleteOptions?: unknown };

function decodeEviction({ context, target }: VerbRequest, body: unknown): Eviction {
  const isOlder = isRecord(body) && body['apiVersion'] === 'policy/v1beta1';
  const expected = { ...EVICTION, version: isOlder ? 'v1beta1' : 'v1' };
  const eviction = decodeTyped(context, expected, body);
  agreeOnNamespace(target, eviction);
  if (eviction.metadata.name !== target.name) {
    throw badRequest('name in URL does not match name in Eviction object');
  }
  return { ...eviction, apiVersion: apiVersionOf(expected), kind: EVICTION.kind };
}

function optionsOf({ metadata, deleteOptions }: Eviction): DeleteOptions {
  if (isRecord(deleteOptions) && deleteOptions[IGNORE_READ_ERROR] === true) {
    const why = 'can not be set for pod eviction, try after removing the option';
    const error = invalidField(`deleteOptions.${IGNORE_READ_ERROR}`, true, why);
    throw invalid({ ...EVICTION, plural: 'evictions' }, metadata.name, [error]);
  }
  const options = isRecord(deleteOptions) ? (deleteOptions as DeleteOptions) : {};
  checkDeleteOptions(options);
  return options;
}

/**
 * True if the Eviction's `deleteOptions` ask for a dry run. `kubectl drain --dry-run=server` sets
 * the option only there, not in the query.
 */
function asksForDryRun({ deleteOptions }: Eviction): boolean {
  const asked = isRecord(deleteOptions) ? deleteOptions['dryRun'] : undefined;
  return Array.isArray(asked) && dryRunOfDelete(asked);
}

function versionOf({ apiVersion = '' }: Eviction): string {
  return apiVersion.slice(apiVersion.indexOf('/') + 1);
}

function spendBudget(verbs: ApiContext, pod: Pod, plan: Plan): Plan {
  const kind = verbs.kindNamed('PodDisruptionBudget');
  if (kind === undefined) return plan;
  const budgets = budgetsOf(verbs, kind, pod);
  if (budgets.length > 1) {
    const text =
      'This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.';
    throw failure(500, 'InternalError', text);
  }
  const [stored] = budgets;
  if (stored === undefined) return plan;
  if (mayEvictUnready(stored.object as PodDisruptionBudget, pod)) return plan;
  const budget = cloneJson(stored.object as PodDisruptionBudget);
  spend(budget, pod, nowIso(verbs.clock));
  const { key, revision } = stored;
  return {
    ...plan,
    checks: [...(plan.checks ?? []), { key, is: 'at', revision }],
    operations: [...(plan.operations ?? []), { op: 'put', key, ...encodeObject(kind, budget) }],
  };
}

function budgetsOf(verbs: ApiContext, kind: ResourceKind, pod: Pod): StoredObject[] {
  const { namespace = '', labels } = pod.metadata;
  const listed = verbs.store.list(namespacePrefix(kind.group, kind.plural, namespace));
  if (listed.kind !== 'listed') return [];
  return listed.items.filter((item) =>
    matchesLabelSelector((item.object as PodDisruptionBudget).spec?.selector, labels),
  );
}

function spend(budget: PodDisruptionBudget, pod: Pod, now: string): void {
  const { name, generation = 0 } = budget.metadata;
  const status = budget.status ?? {};
  const { observedGeneration = 0, disruptionsAllowed = 0, disruptedPods = {} } = status;
  if (observedGeneration < generation) {
    const text = `The disruption budget ${name} is still being processed by the server.`;
    throw budgetError(text, { retryAfterSeconds: BUDGET_RETRY_SECONDS });
  }
  if (disruptionsAllowed <= 0 || Object.keys(disruptedPods).length > DISRUPTED_MAX) {
    const { desiredHealthy = 0, currentHealthy = 0 } = status;
    throw budgetError(
      `The disruption budget ${name} needs ${desiredHealthy} healthy pods and has ${currentHealthy} currently`,
    );
  }
  budget.status = {
    ...status,
    disruptionsAllowed: disruptionsAllowed - 1,
    disruptedPods: { ...disruptedPods, [pod.metadata.name]: now },
  };
}

/**
 * The 429 for an eviction that a budget forbids. Clients retry silently after Retry-After, even
 * past their own deadline, so that header is sent only when the wait is expected to be short.
 */
function budgetError(message: string, more: { readonly retryAfterSeconds?: number } = {}): Error {
  const causes = [{ reason: 'DisruptionBudget', message }];
  return failure(429, 'TooManyRequests', REFUSED, { causes, ...more });
}
