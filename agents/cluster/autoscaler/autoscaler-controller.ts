/** The HorizontalPodAutoscaler controller: scales workloads by the metrics of their pods. */

import { parseKey } from '../../../src/client/keys.ts';
import { kindNamed } from '../../../src/client/kind-named.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import { journalSubject } from '../../../src/contracts/journal.ts';
import type { ClusterUsage, CustomMetrics, NodeUsage } from '../../../src/contracts/usage.ts';
import { withDeadline } from '../../../src/lib/async.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { matchesSelector, parseLabelSelector } from '../../../src/resources/common/labels.ts';
import { identityOf } from '../../common/identity.ts';
import type { HorizontalPodAutoscaler, Pod, Scale } from '../../common/kinds.ts';
import { sameStatus, writeStatus } from '../../common/writes.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { servingPods } from '../common/places.ts';
import { addLabelIndex, candidatePods } from '../common/pod-index.ts';
import {
  customKindOf,
  groupOf,
  readScale,
  type ScaleTarget,
  workloadKindOf,
} from '../common/scale.ts';
import { type History, NO_HISTORY } from './behavior.ts';
import { type Fetched, queryOf } from './custom-metrics.ts';
import {
  type AutoscalerDecision,
  conditionUpdate,
  decideSize,
  observed,
  updateConditions,
} from './decide-autoscaler.ts';
import type { PodFigures } from './measure.ts';
import { NamespaceShares } from './namespace-shares.ts';
import { type Selector, TargetSelectors } from './target-selectors.ts';

const NAME = 'autoscaler';
const ACCOUNT = 'horizontal-pod-autoscaler';
const KIND = 'HorizontalPodAutoscaler';
/** Interval between evaluations of an autoscaler. */
const PERIOD_MS = 15_000;
/**
 * Autoscalers evaluated within this time share the metrics, which are requested from every node.
 */
const SHARED_MS = 5_000;
/**
 * High, because evaluations mostly wait for metrics adapters and scrapes, and a slow evaluation
 * must not delay the others.
 */
const CONCURRENCY = 128;
const NAMESPACE_CONCURRENCY = 8;
/** Total time for fetching all custom and external metrics of one evaluation. */
const FETCH_MS = 60_000;

const NO_CUSTOM_METRICS: CustomMetrics = () => Promise.reject(new Error('it is not served'));

/** Creates the autoscaler. `usage` measures CPU and memory on all nodes, `custom` all else. */
export function createAutoscalerController(
  deps: ControllerDeps,
  usage: ClusterUsage,
  custom = NO_CUSTOM_METRICS,
) {
  return controller(deps, { name: NAME, component: ACCOUNT }, (context) =>
    new Autoscaler(context, usage, custom).run(),
  );
}

class Autoscaler {
  readonly #context: ControllerContext;
  readonly #usage: ClusterUsage;
  readonly #custom: CustomMetrics;
  readonly #histories = new Map<string, History>();
  readonly #selectors = new TargetSelectors();
  #shared: { readonly askedMs: number; readonly figures: ReturnType<ClusterUsage> } | undefined;

  constructor(context: ControllerContext, usage: ClusterUsage, custom: CustomMetrics) {
    this.#custom = custom;
    this.#context = context;
    this.#usage = usage;
  }

  run(): Promise<void> {
    const shares = new NamespaceShares(NAMESPACE_CONCURRENCY);
    const reconciler = runReconciler({
      ...this.#context,
      name: NAME,
      concurrency: CONCURRENCY,
      watches: [
        {
          kind: KIND,
          keys: OWN_KEY,
          // Ignores changes of the autoscaler's status, which this controller writes itself.
          filter: (event) =>
            event.type !== 'modified' || !sameStatus(event.object.spec, event.previous.spec),
        },
        // These caches must be synced; their changes trigger nothing, and are not parsed.
        { kind: 'Pod', keys: () => [], filter: () => false },
        { kind: 'CustomResourceDefinition', keys: () => [], filter: () => false },
      ],
      reconcile: async (key): Promise<ReconcileResult> => {
        if (!shares.admit(key)) return { kind: 'done' };
        try {
          return await this.#reconcile(key);
        } finally {
          const next = shares.release(key);
          if (next !== undefined) reconciler.add(next);
        }
      },
    });
    return reconciler.stopped;
  }

  async #reconcile(key: string): Promise<ReconcileResult> {
    const autoscaler = this.#context.client.informer(KIND).get(parseKey(key));
    if (autoscaler === undefined || autoscaler.metadata.deletionTimestamp !== undefined) {
      this.#histories.delete(key);
      this.#selectors.delete(key);
      return { kind: 'done' };
    }
    await this.#evaluate(key, autoscaler);
    return { kind: 'again', afterMs: PERIOD_MS };
  }

  async #evaluate(key: string, autoscaler: HorizontalPodAutoscaler): Promise<void> {
    const { client, clock, events } = this.#context;
    const subject = { apiVersion: 'autoscaling/v2', kind: KIND, metadata: autoscaler.metadata };
    const { namespace = '' } = autoscaler.metadata;
    const target = targetOf(client, autoscaler);
    let scale: Scale;
    try {
      scale = await readScale(client, target);
    } catch (error) {
      this.#selectors.delete(key);
      const text = messageOf(error);
      events.event(subject, 'Warning', 'FailedGetScale', text);
      const message = `the HPA controller was unable to get the target's current scale: ${text}`;
      await this.#fail(
        autoscaler,
        conditionUpdate('AbleToScale', false, 'FailedGetScale', message),
      );
      return;
    }
    const selectorText = scale.status?.selector ?? '';
    const parsed = parseLabelSelector(selectorText);
    if (selectorText === '' || parsed.kind !== 'ok') {
      this.#selectors.delete(key);
      const message = "the HPA target's scale is missing a selector";
      events.event(subject, 'Warning', 'SelectorRequired', message);
      await this.#fail(
        autoscaler,
        conditionUpdate('ScalingActive', false, 'InvalidSelector', message),
      );
      return;
    }
    this.#selectors.set(key, parsed.selector);
    const pods = await podsOf(this.#context, namespace, parsed.selector);
    const metrics = await this.#readMetrics(autoscaler, selectorText);
    const rivals = await runInSharedBudget(this.#context, this.#selectors.rivalsOf(key, pods));
    // Queries take seconds, in which somebody may have scaled the target, to zero for instance.
    if (metrics.fetched.some((one) => one !== undefined)) scale = await readScale(client, target);
    const decision = decideSize({
      autoscaler,
      wanted: scale.spec.replicas ?? 0,
      present: scale.status?.replicas ?? 0,
      // A pod on a lost node has no metrics. Beside its stand-in it would dampen every change.
      pods: servingPods(pods),
      rivals,
      ...metrics,
      history: this.#histories.get(key) ?? NO_HISTORY,
      nowMs: clock.nowMs(),
    });
    const { rescale, failures = [] } = decision;
    for (const { reason, message } of failures) events.event(subject, 'Warning', reason, message);
    // When scaling to zero, write the status first. A target at zero is scaled up again only if
    // ScaledToZero is true, and leadership may end between the two writes.
    const { status } = decision;
    const written =
      rescale?.replicas === 0
        ? await client.updateStatus(KIND, { ...autoscaler, status })
        : autoscaler;
    if (rescale !== undefined) {
      const size = `New size: ${rescale.replicas}; reason: ${rescale.reason}`;
      try {
        await writeScale(client, target, rescale.replicas);
      } catch (error) {
        const text = messageOf(error);
        events.event(subject, 'Warning', 'FailedRescale', `${size}; error: ${text}`);
        const message = `the HPA controller was unable to update the target scale: ${text}`;
        await this.#fail(
          written,
          conditionUpdate('AbleToScale', false, 'FailedUpdateScale', message),
        );
        return;
      }
      events.event(subject, 'Normal', 'SuccessfulRescale', size);
      this.#recordRescale(autoscaler, scale.spec.replicas ?? 0, rescale);
    }
    this.#histories.set(key, decision.history);
    await writeStatus(client, KIND, written, status);
  }

  #recordRescale(
    { metadata, spec: { scaleTargetRef: target } }: HorizontalPodAutoscaler,
    from: number,
    { replicas, reason }: NonNullable<AutoscalerDecision['rescale']>,
  ): void {
    this.#context.journal?.record({
      topic: 'autoscaling',
      subject: journalSubject('autoscaling/v2', KIND, metadata),
      text: `${metadata.name} scaled ${target.kind} ${target.name} from ${from} to ${replicas}: ${reason}`,
    });
  }

  async #readMetrics({ metadata, spec }: HorizontalPodAutoscaler, podSelector: string) {
    const { clock, signal } = this.#context;
    const { namespace = '' } = metadata;
    const { user: name, groups } = identityOf(ACCOUNT);
    const endMs = clock.monotonicMs() + FETCH_MS;
    const fetched: (Fetched | undefined)[] = [];
    // Query one metric at a time, because spec.metrics has no maximum length.
    for (const metric of spec.metrics ?? []) {
      const deadlineMs = Math.min(PERIOD_MS, Math.ceil(endMs - clock.monotonicMs()));
      const ask = async (inner: AbortSignal) => {
        const query = queryOf(metric, namespace, podSelector);
        if (query && deadlineMs <= 0) return 'the metrics before it took too long';
        return query && this.#custom({ name, groups }, query, inner);
      };
      fetched.push(
        await withDeadline(ask, { deadlineMs, clock, what: 'the query', signal }).catch(messageOf),
      );
    }
    const nodes = fetched.includes(undefined) ? await this.#readUsage() : [];
    return { fetched, figures: figuresOf(nodes, namespace) };
  }

  #readUsage(): ReturnType<ClusterUsage> {
    const nowMs = this.#context.clock.monotonicMs();
    if (this.#shared === undefined || nowMs - this.#shared.askedMs >= SHARED_MS) {
      this.#shared = { askedMs: nowMs, figures: this.#usage() };
    }
    return this.#shared.figures;
  }

  async #fail(
    autoscaler: HorizontalPodAutoscaler,
    change: ReturnType<typeof conditionUpdate>,
  ): Promise<void> {
    const { status = { desiredReplicas: 0 } } = autoscaler;
    const conditions = updateConditions(autoscaler, [change], this.#context.clock.nowMs());
    await writeStatus(this.#context.client, KIND, autoscaler, {
      ...status,
      ...observed(autoscaler),
      conditions,
    });
  }
}

/** Resolves scaleTargetRef. An unknown kind gets a made-up kind name, which the API refuses. */
function targetOf(client: Client, { metadata, spec }: HorizontalPodAutoscaler): ScaleTarget {
  const { scaleTargetRef: reference } = spec;
  const kind =
    workloadKindOf(reference) ??
    customKindOf(client, reference) ??
    kindNamed(`${reference.kind}.${groupOf(reference)}`);
  return { kind, key: { namespace: metadata.namespace ?? '', name: reference.name } };
}

async function writeScale(client: Client, { kind, key }: ScaleTarget, replicas: number) {
  const patch = { type: 'merge', body: { spec: { replicas } } } as const;
  await client.patch(kind, key, patch, { subresource: 'scale' });
}

/** The pods that match `selector`. */
async function podsOf(
  context: ControllerContext,
  namespace: string,
  selector: Selector,
): Promise<readonly Pod[]> {
  const pods = context.client.informer('Pod');
  addLabelIndex(pods);
  await pods.whenIndexed(context.signal);
  const required = selector.filter(({ operator }) => operator === '=');
  const labels = Object.fromEntries(required.map(({ key, values: [value = ''] }) => [key, value]));
  const isSelected = ({ metadata }: Pod) => matchesSelector(selector, metadata.labels);
  return runInSharedBudget(context, collect(candidatePods(pods, namespace, labels), isSelected));
}

/** The metrics of one namespace's pods, by name. */
function figuresOf(nodes: readonly NodeUsage[], namespace: string): Map<string, PodFigures> {
  const figures = new Map<string, PodFigures>();
  for (const { atMs, windowMs, pods } of nodes) {
    for (const one of pods) {
      if (one.namespace !== namespace) continue;
      const cpu = one.containers.map(
        ({ name, cpuNanocores }) => [name, Math.ceil(cpuNanocores / 1e6)] as const,
      );
      const memory = one.containers.map(
        ({ name, memoryBytes }) => [name, memoryBytes * 1000] as const,
      );
      figures.set(one.pod, {
        cpu: new Map(cpu),
        memory: new Map(memory),
        sinceMs: atMs - windowMs,
      });
    }
  }
  return figures;
}
