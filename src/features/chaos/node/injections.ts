/**
 * Carries out the Injections of this node. One reconciler takes each Injection through its life. A
 * separate queue only renews and guards the leases, so that a hanging injector delays neither the
 * renewal nor the end of a fault.
 */

import type { NodeAgentContext } from '../../../../agents/node/common/node-agent.ts';
import type { RunningPods } from '../../../../agents/node/common/running-pods.ts';
import { syncQueue } from '../../../../agents/node/common/sync-queue.ts';
import type { InformerEvent, ReconcileResult } from '../../../client/types.ts';
import { bootMs, CONFIRMATION_MS, openLeases } from '../../../faults/lease.ts';
import { messageOf } from '../../../lib/errors.ts';
import { gauge } from '../../../lib/instruments.ts';
import { heldDown } from '../faults/pods/held-down.ts';
import type { Injection } from '../kinds/injection.ts';
import { CHAOS_KINDS } from '../kinds/kinds.ts';
import { FaultQuota } from './fault-quota.ts';
import { InjectionRun, type LeaseNote, noteOf } from './injection-run.ts';
import { injectorOf } from './injectors.ts';
import type { ChaosPorts } from './ports.ts';

const KEEP_MS = 1000;
const RENEW_MS = 4000;
const BARRIER_DEADLINE_MS = 2000;
const CONCURRENCY = 32;

const ACTIVE = gauge('skein_chaos_faults_active', 'Faults that hold on this node.', ['kind']);

/**
 * Adopts the leases in `runDirectory`, and runs until the agent stops. Stopping the agent does not
 * end any fault.
 */
export function runInjections(
  agent: NodeAgentContext,
  ports: ChaosPorts,
  runDirectory: string,
): void {
  new Injections(agent, ports, runDirectory).start();
}

class Injections {
  readonly #agent: NodeAgentContext;
  readonly #ports: ChaosPorts;
  readonly #runDirectory: string;
  /** By the uid of the Injection. */
  readonly #runs = new Map<string, InjectionRun>();
  readonly #quota = new FaultQuota();
  readonly #reconciler;
  readonly #keeper;
  /**
   * When the newest successful read barrier began. Until the first one succeeds, this node's view
   * of the Injections may be outdated, so none is reconciled.
   */
  #confirmedAtMs: number | undefined;
  #watch: { readonly pods: RunningPods; readonly stop: AbortController } | undefined;

  constructor(agent: NodeAgentContext, ports: ChaosPorts, runDirectory: string) {
    this.#agent = agent;
    this.#ports = ports;
    this.#runDirectory = runDirectory;
    this.#reconciler = agent.reconcile({
      name: 'chaos',
      watches: [],
      concurrency: CONCURRENCY,
      timeoutMs: 'none',
      backoff: { maxMs: KEEP_MS },
      reconcile: (uid) => this.#reconcile(uid),
    });
    const backoff = { maxMs: KEEP_MS };
    this.#keeper = syncQueue(agent, { name: 'chaos-leases', backoff, run: () => this.#keep() });
  }

  start(): void {
    const { client, nodeName, defer } = this.#agent;
    for (const lease of openLeases(this.#runDirectory)) {
      const note = lease.note() as LeaseNote | undefined;
      if (note?.node !== nodeName) continue;
      this.#add(note).lease = lease;
      this.#quota.hold(note);
    }
    this.#holdDown();
    const onEvent = (event: InformerEvent<Injection>) => this.#observe(event);
    defer(client.informer(CHAOS_KINDS.Injection).subscribe(onEvent, [nodeName]));
    defer(client.instruments.collect(ACTIVE, () => this.#activeByKind()));
  }

  #observe(event: InformerEvent<Injection>): void {
    const injection = event.object;
    if (injection.spec.nodeName !== this.#agent.nodeName) return;
    const note = noteOf(injection);
    const isOver = event.type === 'deleted' || injection.status?.ended !== undefined;
    const known = this.#runs.get(note.uid);
    const run = known ?? (isOver ? undefined : this.#add(note));
    if (run === undefined) return;
    if (isOver) run.end('Requested');
    else if (injection.spec.stop) run.endSoon();
    // The event of our own status write needs no step.
    else if (known && injection.metadata.generation === injection.status?.observedGeneration)
      return;
    this.#reconciler.add(note.uid);
  }

  #add(note: LeaseNote): InjectionRun {
    const run = new InjectionRun(note, {
      agent: this.#agent,
      injectorOf: this.#ports.injectorOf ?? injectorOf,
      runDirectory: this.#runDirectory,
      quota: this.#quota,
      dataDirectory: this.#ports.dataDirectory,
      runtime: this.#ports.runtime,
      members: this.#ports.members,
      pods: () => this.#pods(),
      onChanged: () => this.#holdDown(),
    });
    this.#runs.set(note.uid, run);
    this.#keeper.request();
    return run;
  }

  async #reconcile(uid: string): Promise<ReconcileResult> {
    const run = this.#runs.get(uid);
    if (run === undefined || this.#confirmedAtMs === undefined) return { kind: 'done' };
    const afterMs = await run.step();
    if (afterMs !== undefined) return { kind: 'again', afterMs };
    this.#runs.delete(uid);
    this.#quota.free(uid);
    return { kind: 'done' };
  }

  async #keep(): Promise<ReconcileResult> {
    this.#holdDown();
    if (this.#runs.size === 0) {
      this.#watch?.stop.abort();
      this.#watch = undefined;
      return { kind: 'done' };
    }
    await Promise.all([...this.#runs.values()].map((run) => run.guard()));
    if (bootMs() - (this.#confirmedAtMs ?? -Infinity) >= RENEW_MS) await this.#renew();
    return { kind: 'again', afterMs: KEEP_MS };
  }

  /**
   * Renews the leases after a read barrier. Without a quorum the barrier fails, and the leases are
   * left to expire.
   */
  async #renew(): Promise<void> {
    const askedAtMs = bootMs();
    try {
      await this.#ports.readBarrier({ deadlineMs: BARRIER_DEADLINE_MS });
    } catch (error) {
      this.#agent.log.debug({ error: messageOf(error) }, 'leases of faults not renewed');
      return;
    }
    if (this.#confirmedAtMs === undefined) this.#wakeAll();
    this.#confirmedAtMs = askedAtMs;
    for (const run of this.#runs.values()) run.confirm(askedAtMs + CONFIRMATION_MS);
  }

  #pods(): RunningPods {
    if (this.#watch === undefined) {
      const stop = new AbortController();
      const signal = AbortSignal.any([stop.signal, this.#agent.signal]);
      this.#watch = { stop, pods: this.#ports.watchPods(() => this.#wakeAll(), signal) };
    }
    return this.#watch.pods;
  }

  #wakeAll(): void {
    for (const uid of this.#runs.keys()) this.#reconciler.add(uid);
  }

  #holdDown(): void {
    const leases = [...this.#runs.values()].flatMap(({ lease }) => lease ?? []);
    this.#ports.holdDown(new Set(leases.flatMap(heldDown)));
  }

  #activeByKind() {
    const active = [...this.#runs.values()].filter(({ lease }) => lease?.remainingMs());
    const byKind = Map.groupBy(active, ({ note }) => note.faultKind);
    return [...byKind].map(([kind, runs]) => [runs.length, kind] as const);
  }
}
