/** Runs a pod's startup, liveness and readiness probes on its actor's timers. */

import type { ActorContext } from '../../../../src/actors/types.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Probe } from '../../../common/kinds.ts';
import { wasFrozen } from '../../common/freeze-marks.ts';
import { podSubject } from '../common/events.ts';
import { type AnyContainer, containerSpec } from '../common/pod-spec.ts';
import type { PodServices } from '../deps.ts';
import type { ProbeRun } from '../metrics.ts';
import type { CheckResult, ProbeKind, ProbeUpdate } from '../state/containers.ts';
import type { PodMessage } from '../state/protocol.ts';
import type { PodRecord } from '../state/record.ts';
import { check } from './check.ts';
import {
  countResult,
  firstDelayMs,
  NO_RESULTS,
  nextDelayMs,
  PROBE_KINDS,
  type ProbeState,
} from './thresholds.ts';

type Tracked = {
  readonly id: string;
  readonly states: Map<ProbeKind, ProbeState>;
  /** The monotonic start time of the latest probe. */
  readonly startedMs: Map<ProbeKind, number>;
};

const HEALTH_KINDS: readonly ProbeKind[] = ['startup', 'liveness'];
const TITLES = { startup: 'Startup', liveness: 'Liveness', readiness: 'Readiness' } as const;

export class Prober {
  readonly #services: PodServices;
  readonly #context: ActorContext<PodMessage>;
  readonly #count: (run: ProbeRun) => void;
  readonly #tracked = new Map<string, Tracked>();

  constructor(services: PodServices, context: ActorContext<PodMessage>) {
    this.#services = services;
    this.#context = context;
    this.#count = services.metrics.prober(context.signal);
  }

  /** Starts probing containers that run and have no postStart hook left, and stops probing all others. */
  sync(record: PodRecord): void {
    for (const { name, phase } of record.containers.values()) {
      const tracked = this.#tracked.get(name);
      if (phase.kind === 'stopping' && tracked?.id === phase.id) {
        // During termination only the readiness probe continues.
        for (const kind of HEALTH_KINDS) this.#context.cancelTimer(`probe/${name}/${kind}`);
        continue;
      }
      if (phase.kind !== 'running' || phase.retryStopAtMs !== undefined || record.isHeldDown) {
        if (tracked) this.#stopProbes(name);
        continue;
      }
      if (tracked?.id === phase.id || phase.postStart !== undefined) continue;
      const spec = containerSpec(record.pod, name);
      if (spec === undefined) continue;
      this.#stopProbes(name);
      this.#tracked.set(name, { id: phase.id, states: new Map(), startedMs: new Map() });
      this.#startProbes(spec, phase);
    }
  }

  /** Runs a probe that is due; the result arrives as `probed`. */
  run(record: PodRecord, message: Extract<PodMessage, { kind: 'probe-due' }>): void {
    const { name, id, probe: kind } = message;
    const spec = containerSpec(record.pod, name);
    const probe = spec && probeOf(spec, kind);
    if (spec === undefined || probe === undefined) return;
    const tracked = this.#tracked.get(name);
    if (tracked?.id !== id || record.sandbox.kind !== 'ready') return;
    tracked.startedMs.set(kind, this.#services.clock.monotonicMs());
    const target = { pod: record.pod, spec, id, podIPs: record.sandbox.ips };
    this.#context.pipe(
      (signal) => check(this.#services, target, probe, signal),
      (result) => ({ kind: 'probed', name, id, probe: kind, result }),
      (error) => {
        const result = { kind: 'error' as const, message: messageOf(error) };
        return { kind: 'probed', name, id, probe: kind, result };
      },
    );
  }

  /** Counts a result and schedules the next probe. Returns the update for `reduce`, if any. */
  onResult(
    record: PodRecord,
    message: Extract<PodMessage, { kind: 'probed' }>,
  ): ProbeUpdate | undefined {
    const { name, id, probe: kind, result } = message;
    const spec = containerSpec(record.pod, name);
    const probe = spec && probeOf(spec, kind);
    const tracked = this.#tracked.get(name);
    const phase = record.containers.get(name)?.phase;
    if (spec === undefined || probe === undefined) return undefined;
    if (tracked?.id !== id || phase === undefined || !('ready' in phase)) return undefined;
    const { lifecycle, shutdown } = record;
    const ends =
      phase.kind === 'stopping' || lifecycle.kind !== 'active' || shutdown?.kind === 'stopping';
    if (ends && kind !== 'readiness') return undefined;
    const nowMs = this.#services.clock.monotonicMs();
    const tookMs = nowMs - (tracked.startedMs.get(kind) ?? nowMs);
    if (result.kind !== 'success' && wasFrozen(id, tookMs)) {
      this.#schedule({ name, id, kind, delayMs: nextDelayMs(probe, tookMs) });
      return undefined;
    }
    const { state, verdict } = countResult(
      tracked.states.get(kind) ?? NO_RESULTS,
      result.kind,
      probe,
    );
    tracked.states.set(kind, state);
    this.#count({
      pod: record.pod,
      container: name,
      type: TITLES[kind],
      result: result.kind,
      tookMs,
    });
    if (result.kind !== 'success' || result.warns) this.#recordEvent(record, spec, kind, result);
    if (kind === 'startup' && verdict === 'success') {
      this.#startProbes(spec, { ...phase, started: true });
      return { kind: 'started' };
    }
    this.#schedule({ name, id, kind, delayMs: nextDelayMs(probe, tookMs) });
    if (verdict === undefined) return undefined;
    if (kind === 'readiness') {
      const ready = verdict === 'success';
      return ready === phase.ready ? undefined : { kind: 'ready', ready };
    }
    if (verdict === 'success') return undefined;
    const grace = probe.terminationGracePeriodSeconds;
    return {
      kind: 'unhealthy',
      probe: kind,
      graceSeconds: grace === undefined ? undefined : Number(grace),
    };
  }

  #startProbes(
    spec: AnyContainer,
    phase: { readonly id: string; readonly started: boolean; readonly startedAtMs: number },
  ): void {
    const nowMs = this.#services.clock.nowMs();
    for (const kind of PROBE_KINDS) {
      const probe = probeOf(spec, kind);
      // Until the startup probe has passed it is the only one.
      if (probe === undefined || (kind === 'startup') === phase.started) continue;
      const delayMs = Math.max(0, Math.min(phase.startedAtMs, nowMs) + firstDelayMs(probe) - nowMs);
      this.#schedule({ name: spec.name, id: phase.id, kind, delayMs });
    }
  }

  #schedule(next: { name: string; id: string; kind: ProbeKind; delayMs: number }): void {
    const { name, id, kind, delayMs } = next;
    const message = { kind: 'probe-due', name, id, probe: kind } as const;
    this.#context.startTimer(`probe/${name}/${kind}`, delayMs, message);
  }

  #stopProbes(name: string): void {
    this.#tracked.delete(name);
    for (const kind of PROBE_KINDS) this.#context.cancelTimer(`probe/${name}/${kind}`);
  }

  #recordEvent(record: PodRecord, spec: AnyContainer, kind: ProbeKind, result: CheckResult): void {
    const reason = result.warns ? 'ProbeWarning' : 'Unhealthy';
    const what = { success: 'warning', failure: 'failed', error: 'errored' }[result.kind];
    const message = `${TITLES[kind]} probe ${what}: ${result.message}`;
    const subject = podSubject(record.pod, spec.name);
    this.#services.events.record(subject, { type: 'Warning', reason, message });
  }
}

function probeOf(spec: AnyContainer, kind: ProbeKind): Probe | undefined {
  switch (kind) {
    case 'startup':
      return spec.startupProbe;
    case 'liveness':
      return spec.livenessProbe;
    case 'readiness':
      return spec.readinessProbe;
  }
}
