import t from 'tap';
import type { PodServices } from '../../../../../agents/node/pods/deps.ts';
import { KubeletMetrics } from '../../../../../agents/node/pods/metrics.ts';
import { Prober } from '../../../../../agents/node/pods/probes/prober.ts';
import { countResult, NO_RESULTS } from '../../../../../agents/node/pods/probes/thresholds.ts';
import type { PodMessage } from '../../../../../agents/node/pods/state/protocol.ts';
import type { PodRecord } from '../../../../../agents/node/pods/state/record.ts';
import type { ActorContext } from '../../../../../src/actors/types.ts';
import { Instruments } from '../../../../../src/lib/instruments.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { newRecord, pod, running, withPhase } from '../support/records.ts';

t.test('probes: periods count from start to start, and a warning becomes an event', async (t) => {
  const clock = new VirtualClock();
  const delays: number[] = [];
  const stopped = new AbortController();
  const page = new Instruments();
  const metrics = new KubeletMetrics(page, clock);
  const context = {
    signal: stopped.signal,
    startTimer: (_key: string, delayMs: number) => void delays.push(delayMs),
    cancelTimer: () => {},
    pipe: () => {},
  } as unknown as ActorContext<PodMessage>;
  const recorded: object[] = [];
  const events = { record: (_subject: unknown, event: object) => void recorded.push(event) };
  const prober = new Prober({ clock, events, metrics } as unknown as PodServices, context);
  const readinessProbe = { exec: { command: ['true'] }, periodSeconds: 10, timeoutSeconds: 30 };
  const made = newRecord(pod({ containers: [{ name: 'main', readinessProbe }] }), clock.nowMs());
  const run = { ...running(), startedAtMs: clock.nowMs(), ready: false };
  const record: PodRecord = {
    ...withPhase(made, 'main', run),
    sandbox: { kind: 'ready', id: 's', attempt: 0, ips: ['10.0.0.1'] },
  };
  const one = { name: 'main', id: 'c1', probe: 'readiness' } as const;
  const check = (tookMs: number) => {
    prober.run(record, { kind: 'probe-due', ...one });
    clock.advance(tookMs);
    const result = { kind: 'success', message: '' } as const;
    prober.onResult(record, { kind: 'probed', ...one, result });
  };
  prober.sync(record);
  for (const tookMs of [0, 4_000, 25_000]) check(tookMs);
  t.same(delays, [0, 10_000, 6_000, 0], 'one that took longer is followed at once');
  const text = () => [...page.text()].join('');
  t.match(text(), /^prober_probe_total{container="main",.*"Readiness",result="successful"} 3$/m);
  t.match(text(), /^prober_probe_duration_seconds_sum{.*} 29$/m);
  stopped.abort();
  t.notMatch(text(), 'prober_', 'the series go with the pod');
  const result = { kind: 'success', message: 'redirected', warns: true } as const;
  prober.onResult(record, { kind: 'probed', ...one, result });
  t.same(recorded, [
    { type: 'Warning', reason: 'ProbeWarning', message: 'Readiness probe warning: redirected' },
  ]);
});

t.test('probes: thresholds count consecutive results, and skip errors', async (t) => {
  const probe = { failureThreshold: 2, successThreshold: 2 };
  let state = NO_RESULTS;
  const verdicts = (
    ['failure', 'error', 'error', 'failure', 'success', 'failure', 'success', 'success'] as const
  ).map((result) => {
    const counted = countResult(state, result, probe);
    state = counted.state;
    return counted.verdict;
  });
  t.same(verdicts, [
    undefined,
    undefined,
    undefined,
    'failure',
    undefined,
    undefined,
    undefined,
    'success',
  ]);
});
