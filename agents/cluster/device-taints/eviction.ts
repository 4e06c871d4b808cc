/** Deletes the pods of claims with tainted devices, and keeps the condition of each rule. */

import { keyOf, parseKey } from '../../../src/client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { runInSharedBudget, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { claimNamesOf, deviceId } from '../../../src/resources/common/device-claims.ts';
import { sameMeaning } from '../../../src/resources/common/equality.ts';
import type { DeviceTaintRule, Pod, ResourceClaim } from '../../common/kinds.ts';
import { sinceMs } from '../../common/times.ts';
import { deleteIfPresent, writeStatus } from '../../common/writes.ts';
import { inBatches } from '../common/batches.ts';
import type { ControllerContext } from '../common/controller.ts';
import {
  addTaintIndexes,
  poolKey,
  ruleTaintsOf,
  selectorKey,
  selectorKeysOf,
  type TaintSources,
  taintsOf,
  toleratedMs,
  tolerationsOf,
} from '../common/device-taints.ts';
import { isPodFinished } from '../common/pods.ts';
import { withTransitionTimes } from '../common/transition-times.ts';
import { conditionOf, EVICTION_CONDITION, type RuleCounts } from './rule-condition.ts';

const NAME = 'device-taints';
/** Index of claims by the keys of all selectors that match one of their devices. */
const BY_SELECTOR = 'device-taints/selected-by';
const DISRUPTION = {
  reason: 'DeletionByDeviceTaintManager',
  message: 'Device Taint manager: deleting due to NoExecute taint',
} as const;
/** Changes of a rule's claims within this time share one write of its status. */
const REPORT_DELAY_MS = 1_000;
/** The longest delay between checks, because timers do not notice wall clock adjustments. */
const RECHECK_MS = 600_000;
const DONE = { kind: 'done' } as const;

const resultsOf = ({ status }: ResourceClaim) => status?.allocation?.devices?.results ?? [];
const claimIndex = (claim: ResourceClaim) => [...new Set(resultsOf(claim).flatMap(selectorKeysOf))];

/** Runs until the context's signal fires. */
export function runEviction(context: ControllerContext): Promise<void> {
  return new Eviction(context).run();
}

class Eviction {
  readonly #context: ControllerContext;
  readonly #sources: TaintSources;
  /** Evicted pods, by the name of the rule. */
  readonly #evicted = new Map<string, number>();

  constructor(context: ControllerContext) {
    const { client } = context;
    this.#context = context;
    this.#sources = {
      rules: client.informer('DeviceTaintRule'),
      slices: client.informer('ResourceSlice'),
    };
  }

  async run(): Promise<void> {
    const context = this.#context;
    const claims = context.client.informer('ResourceClaim');
    addTaintIndexes(this.#sources);
    claims.addIndex(BY_SELECTOR, claimIndex);
    const selected = (key: string) => claims.byIndex(BY_SELECTOR, key).map(keyOf);
    const ofRules = runReconciler({
      ...context,
      name: `${NAME}-rules`,
      watches: [
        { kind: 'DeviceTaintRule', keys: OWN_KEY },
        // These two watches queue nothing. They only make the reconciler wait for their caches.
        { kind: 'ResourceClaim', keys: OWN_KEY, since: 'now', filter: () => false },
        { kind: 'Pod', keys: OWN_KEY, since: 'now', filter: () => false },
      ],
      reconcile: (name) => this.#report(name),
    });
    const reportLater = (claim: ResourceClaim) => {
      for (const { rule, effect } of resultsOf(claim).flatMap((one) =>
        ruleTaintsOf(this.#sources, one),
      )) {
        if (rule && effect === 'NoExecute') ofRules.addAfter(rule, REPORT_DELAY_MS);
      }
    };
    const ofClaims = runReconciler({
      ...context,
      name: NAME,
      watches: [
        {
          kind: 'ResourceClaim',
          // Also called with a claim's previous state, so that a rule that no longer matches the
          // claim gets its status updated too.
          keys: (claim) => {
            reportLater(claim);
            return [keyOf(claim)];
          },
        },
        {
          kind: 'Pod',
          since: 'now',
          prefilter: ['resourceClaims'],
          keys: (pod) => claimNamesOf(pod).map((name) => `${pod.metadata.namespace}/${name}`),
        },
        { kind: 'ResourceSlice', since: 'now', keys: (slice) => selected(poolKey(slice)) },
        {
          kind: 'DeviceTaintRule',
          since: 'now',
          filter: (event) =>
            event.type !== 'modified' || !sameMeaning(event.object.spec, event.previous.spec),
          keys: ({ spec }) =>
            spec.deviceSelector ? selected(selectorKey(spec.deviceSelector)) : [],
        },
      ],
      reconcile: async (key) => {
        const claim = claims.get(parseKey(key));
        return claim ? this.#evict(claim).finally(() => reportLater(claim)) : DONE;
      },
    });
    await Promise.all([ofRules.stopped, ofClaims.stopped]);
  }

  async #evict(claim: ResourceClaim): Promise<ReconcileResult> {
    const { client, clock, events } = this.#context;
    const nowMs = clock.nowMs();
    const deadlines = resultsOf(claim).flatMap((result) =>
      taintsOf(this.#sources, result).map((taint) => {
        const forMs = toleratedMs(taint, tolerationsOf(claim, result));
        const addedMs = forMs === 0 ? nowMs : sinceMs(claim, taint.timeAdded, nowMs);
        return { taint, result, leftMs: addedMs + forMs - nowMs };
      }),
    );
    const due = deadlines.filter(({ leftMs }) => leftMs <= 0);
    const [first] = due;
    if (first === undefined) {
      const later = deadlines.map(({ leftMs }) => leftMs).filter(Number.isFinite);
      return later.length === 0 ? DONE : { kind: 'again', afterMs: Math.min(RECHECK_MS, ...later) };
    }
    const rules = new Set(due.flatMap(({ taint }) => taint.rule ?? []));
    const text = `Marking for deletion: device ${deviceId(first.result)} has the taint ${first.taint.key}`;
    await inBatches(this.#podsOf(claim), async ({ metadata }) => {
      // A pod may have several claims. The precondition lets only the first deletion succeed, so
      // that the pod is counted once.
      const options = {
        disruption: DISRUPTION,
        preconditions: { resourceVersion: `${metadata.resourceVersion}` },
      };
      if (!(await deleteIfPresent(client, 'Pod', { metadata }, options))) return;
      const subject = { apiVersion: 'v1', kind: 'Pod', metadata };
      events.event(subject, 'Normal', 'DeviceTaintManagerEviction', text);
      for (const rule of rules) this.#evicted.set(rule, (this.#evicted.get(rule) ?? 0) + 1);
    });
    return DONE;
  }

  /** The claim's pods that are bound to a node and are neither terminating nor finished. */
  #podsOf({ metadata: { namespace }, status }: ResourceClaim): Pod[] {
    const pods = this.#context.client.informer('Pod');
    return (status?.reservedFor ?? []).flatMap(({ name, uid }) => {
      const pod = pods.get({ namespace, name });
      if (pod?.metadata.uid !== uid || !pod.spec.nodeName) return [];
      return pod.metadata.deletionTimestamp || isPodFinished(pod) ? [] : pod;
    });
  }

  async #report(name: string): Promise<ReconcileResult> {
    const { client, clock } = this.#context;
    const rule = this.#sources.rules.get({ name });
    if (rule === undefined) {
      this.#evicted.delete(name);
      return DONE;
    }
    const { effect } = rule.spec.taint;
    const { generation: observedGeneration } = rule.metadata;
    const isCounted =
      findCondition(rule, EVICTION_CONDITION)?.observedGeneration === observedGeneration;
    if (isCounted && effect !== 'NoExecute') return DONE;
    const counts = await runInSharedBudget(this.#context, this.#count(rule));
    const others = rule.status?.conditions?.filter(({ type }) => type !== EVICTION_CONDITION) ?? [];
    const conditions = [...others, { ...conditionOf(effect, counts), observedGeneration }];
    const status = withTransitionTimes({ conditions }, rule.status, isoSeconds(clock.nowMs()));
    await writeStatus(client, 'DeviceTaintRule', rule, status);
    return DONE;
  }

  *#count({ metadata, spec: { deviceSelector, taint } }: DeviceTaintRule): Steps<RuleCounts> {
    const key = deviceSelector === undefined ? '' : selectorKey(deviceSelector);
    const evicting = { ...taint, effect: 'NoExecute' };
    const [devices, pods, namespaces] = [new Set(), new Set(), new Set()];
    for (const claim of this.#context.client
      .informer('ResourceClaim')
      .scanIndex(BY_SELECTOR, key)) {
      yield;
      const results = resultsOf(claim).filter((result) => selectorKeysOf(result).includes(key));
      for (const result of results) devices.add(deviceId(result));
      const limits = results.map((result) => toleratedMs(evicting, tolerationsOf(claim, result)));
      if (!limits.some(Number.isFinite)) continue;
      for (const pod of this.#podsOf(claim)) {
        pods.add(pod.metadata.uid);
        namespaces.add(pod.metadata.namespace);
      }
    }
    const evicted = this.#evicted.get(metadata.name) ?? 0;
    return {
      allocatedDevices: devices.size,
      pods: pods.size,
      namespaces: namespaces.size,
      evicted,
    };
  }
}
