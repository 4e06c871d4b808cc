/**
 * Drives the injector of one fault. It injects again whenever the targets change or a call has
 * failed, and keeps the target states and counters that the injector reports.
 */

import type { NodeAgentContext } from '../../../../agents/node/common/node-agent.ts';
import type { RunningPods } from '../../../../agents/node/common/running-pods.ts';
import { readBootId } from '../../../extension/disruption/boot-id.ts';
import { bootMs } from '../../../faults/lease.ts';
import type { FaultLease } from '../../../faults/types.ts';
import { abortableWait, withDeadline } from '../../../lib/async.ts';
import { backoffMs } from '../../../lib/backoff.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { Counters, FaultKind, Injection, Target } from '../kinds/injection.ts';
import type { Injector, InjectorContext, LocalTarget } from './injector.ts';
import { type Findings, highestOf, targetsAfter } from './status.ts';

export type HeldFaultComponents = {
  readonly agent: NodeAgentContext;
  readonly injectorOf: (kind: FaultKind) => Promise<Injector>;
  readonly pods: () => RunningPods;
  readonly dataDirectory: string;
  readonly runtime: InjectorContext['runtime'];
  readonly members: InjectorContext['members'];
  /** Called after changes were made or undone. */
  readonly onChanged: () => void;
};

const CALL_DEADLINE_MS = 5000;
const RETRY = { initialMs: 500, maxMs: 30_000 };
/**
 * Two computations of the same lease deadline differ by less than this. A deadline that has moved
 * further means that the lease was renewed.
 */
const RENEWAL_MS_MIN = 500;

/** The methods never reject: a failure is recorded in the status of the targets instead. */
export class HeldFault {
  findings: Findings = {};
  readonly #components: HeldFaultComponents;
  readonly #signal: AbortSignal;
  /** The context and inputs of the last call to the injector's `inject`. */
  #last: { readonly context: InjectorContext; readonly inputs: string } | undefined;
  #injector: Injector | undefined;
  #failures = 0;
  #retryAtMs = Infinity;
  #renewedUntilMs = 0;

  constructor(components: HeldFaultComponents, signal: AbortSignal) {
    this.#components = components;
    this.#signal = signal;
  }

  /** Makes the fault match the Injection, the pods, and the deadline of the lease. */
  async inject(injection: Injection, lease: FaultLease): Promise<void> {
    const { agent, injectorOf, pods, onChanged, dataDirectory, runtime, members } =
      this.#components;
    const { client, clock, log, nodeName } = agent;
    const { spec, metadata, status } = injection;
    const signal = this.#signal;
    const before = this.findings.targets ?? status?.targets ?? [];
    // If the lookup fails because the runtime does not answer, assume the same containers.
    const targets = await this.#localTargets(spec.targets).catch((error: unknown) => {
      log.debug({ error: messageOf(error) }, 'the targets of a fault cannot be found');
    });
    const inputs = JSON.stringify([metadata.generation, targets]);
    if (targets !== undefined && (inputs !== this.#last?.inputs || bootMs() >= this.#retryAtMs)) {
      const exec: RunningPods['exec'] = (...args) => pods().exec(...args);
      const context = {
        client,
        clock,
        log,
        nodeName,
        spec,
        targets,
        lease,
        signal,
        exec,
        dataDirectory,
        runtime,
        members,
        injection: { name: metadata.name, uid: metadata.uid ?? '' },
      };
      this.#last = { context, inputs };
      const inject = async () => {
        this.#injector ??= await injectorOf(spec.faultKind);
        signal.throwIfAborted();
        return this.#injector.inject(context);
      };
      const now = await abortableWait(inject(), signal).catch((error: unknown) =>
        targets.map(({ id, selectorKey }) => {
          return { id, selectorKey, phase: 'Failed' as const, message: messageOf(error) };
        }),
      );
      onChanged();
      if (lease.remainingMs() === 0 || signal.aborted) return;
      if (now.some(({ phase }) => phase === 'Failed')) this.#retryLater();
      else this.#retryAtMs = Infinity;
      const observed = { targets: targetsAfter(spec.targets, before, now) };
      this.findings = {
        ...this.findings,
        ...observed,
        observedGeneration: Number(metadata.generation ?? 0),
      };
    }
    await this.#renew(lease);
  }

  /** Reads the counters, if the fault was injected by this process. */
  async measure(): Promise<void> {
    const measured = await this.#call('measuring', (injector, context) =>
      injector.measure(context),
    );
    if (measured === undefined) return;
    if (this.#retryAtMs === Infinity) this.#failures = 0;
    const counters = highestOf(this.findings.counters, measured.counters);
    this.findings = { ...this.findings, ...measured, counters };
  }

  /** Merges in counters that this process did not measure, such as those saved in the lease. */
  count(counters: Counters): void {
    if (Object.keys(counters).length === 0) return;
    this.findings = { ...this.findings, counters: highestOf(this.findings.counters, counters) };
  }

  /**
   * For a fault whose lease has vanished. Returns true if the node has rebooted and the fault was
   * meant to reboot it, and then records the fault's final counters.
   */
  async wantedReboot({ spec, status }: Injection): Promise<boolean> {
    if (!status?.targets?.some(({ phase }) => phase === 'Injected')) return false;
    if (status.bootId === undefined || status.bootId === (await readBootId())) return false;
    const injector = await this.#components.injectorOf(spec.faultKind).catch(() => undefined);
    const counters = injector?.afterReboot?.(spec);
    if (counters !== undefined) this.count(counters);
    return counters !== undefined;
  }

  async #renew(lease: FaultLease): Promise<void> {
    const untilMs = bootMs() + lease.remainingMs();
    if (untilMs < this.#renewedUntilMs + RENEWAL_MS_MIN) return;
    await this.#call('renewing', async (injector, context) => {
      await injector.renew?.(context);
      this.#renewedUntilMs = untilMs;
    });
  }

  /**
   * Calls the injector with a deadline. A failure schedules another `inject`, because it may mean
   * that the fault's helper process has died.
   */
  async #call<T>(
    verb: string,
    call: (injector: Injector, context: InjectorContext) => Promise<T>,
  ): Promise<T | undefined> {
    const [injector, context] = [this.#injector, this.#last?.context];
    if (injector === undefined || context === undefined) return undefined;
    const { clock, log, signal, spec } = context;
    const limits = { deadlineMs: CALL_DEADLINE_MS, clock, signal, what: `${verb} a fault` };
    try {
      return await withDeadline(async () => call(injector, context), limits);
    } catch (error) {
      if (context.lease.remainingMs() === 0 || signal.aborted) return undefined;
      if (this.#retryAtMs !== Infinity) return undefined;
      const facts = { experiment: spec.experiment, error: messageOf(error) };
      log.warn(facts, `${verb} a fault has failed, so it is injected again`);
      this.#retryLater();
      return undefined;
    }
  }

  #retryLater(): void {
    this.#retryAtMs = bootMs() + backoffMs(this.#failures++, RETRY, this.#components.agent.random);
  }

  async #localTargets(targets: readonly Target[]): Promise<LocalTarget[]> {
    const wanted = new Map(targets.flatMap(({ pod }) => (pod ? [[pod.uid, pod] as const] : [])));
    if (wanted.size === 0) return [...targets];
    const found = await this.#components.pods().find([...wanted.values()], this.#signal);
    const byUid = new Map([...wanted.keys()].map((uid, at) => [uid, found[at]]));
    return targets.flatMap((target): LocalTarget[] => {
      if (target.pod === undefined) return [target];
      const running = byUid.get(target.pod.uid);
      return running ? [{ ...target, running }] : [];
    });
  }
}
