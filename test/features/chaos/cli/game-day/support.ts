/** GameDays with a recorded status, and the objects of an application. */

import type {
  GameDay,
  GameDayStatus,
  StepStatus,
} from '../../../../../src/features/chaos/kinds/game-day.ts';
import type { GameDaySpec } from '../../../../../src/features/chaos/kinds/schemas/game-day.ts';

/** What a pod could answer to a probe. */
export const HOSTILE = `</title><script>alert(1)</script><img src="x" onerror='x'>]]>&\u001b[2J\u0000\ud800\uffff`;

const selector = { labelSelectors: { app: 'shop' } };
const target = { mode: 'all', selector: { labelSelectors: { app: 'db' } } };

export const SPEC: GameDaySpec = {
  steadyState: [
    {
      name: 'requests',
      http: { url: 'http://shop/', headers: { Authorization: ['Bearer s3cret'] } },
    },
    { name: 'all-ready', ready: { kind: 'Deployment', name: 'shop' } },
  ],
  faults: [
    { name: 'kill-pod', kind: 'PodChaos', spec: { action: 'pod-kill', mode: 'one', selector } },
    {
      name: 'cut-db',
      kind: 'NetworkChaos',
      spec: { action: 'partition', mode: 'all', selector, target, duration: '10s' },
    },
  ],
};

/** The step `index` of SPEC, which began at `5 + 20 * index` seconds and passed. */
export function step(index: number, more: Partial<StepStatus> = {}): StepStatus {
  const { name = '', kind = 'PodChaos', spec } = SPEC.faults[index] ?? {};
  const atMs = 5000 + 20_000 * index;
  return {
    name,
    kind,
    action: String(spec?.['action']),
    phase: 'Passed',
    reason: 'SteadyStateHeld',
    message: 'The steady state held.',
    targets: ['default/shop-1'],
    counters: { packetsDropped: 7 },
    startedAtMs: atMs,
    injectedAtMs: atMs + 200,
    faultEndedAtMs: atMs + 10_000,
    recoveryMs: 2000,
    endedAtMs: atMs + 19_000,
    probes: [{ name: 'requests', samples: 190, errors: 0, slow: 0 }],
    ...more,
  };
}

/** A step in which the probe `requests` got `answer` from 6 s on. */
export function failedStep(index: number, answer = 'connection refused'): StepStatus {
  const atMs = 6000 + 20_000 * index;
  const subject = { kind: 'Service', namespace: 'default', name: 'shop' };
  const remedies = [{ text: 'Read its log', command: `kubectl logs ${answer}` }];
  return step(index, {
    phase: 'Failed',
    reason: 'ErrorsAboveLimit',
    probe: 'requests',
    atMs,
    message: `Probe requests: 40 of 190 samples failed. The first: ${answer}.`,
    why: { subject, reason: 'NoReadyPod', cause: `No pod is ready: ${answer}`, remedies },
    probes: [
      {
        name: 'requests',
        samples: 190,
        errors: 40,
        slow: 0,
        firstError: { atMs, message: answer },
      },
    ],
  });
}

/** A finished run. Its verdict is that of the first step that did not pass. */
export function statusOf(steps: readonly StepStatus[]): GameDayStatus {
  const decisive =
    steps.find(({ phase }) => phase === 'Failed') ?? steps.find(({ phase }) => phase !== 'Passed');
  const { phase = 'Passed', reason = 'SteadyStateHeld', message = 'It held.' } = decisive ?? {};
  const isBroken = (atMs: number) =>
    steps.some((one) => one.atMs !== undefined && atMs >= one.atMs && atMs < one.atMs + 4000);
  const points = Array.from({ length: 44 }, (_, second) => second * 1000).map((atMs) => ({
    atMs,
    samples: 10,
    slow: 0,
    ...(isBroken(atMs) ? { errors: 10 } : { errors: 0, latencyMaxMs: 8 + (atMs % 7) }),
  }));
  return {
    phase: 'Finished',
    seed: 7,
    startTime: '2026-03-01T10:00:00.250Z',
    countedUntilMs: 44_000,
    steps,
    series: [{ name: 'requests', stepMs: 1000, points }],
    timeline: [
      { atMs: 8000, topic: 'restart', text: `shop-1 restarted: ${decisive?.message}` },
      { atMs: 30_000, topic: 'election', text: 'node2 leads' },
    ],
    verdict: { outcome: phase as 'Passed', reason, message },
  };
}

export function gameDayWith(status: GameDayStatus | undefined, spec = SPEC): GameDay {
  const metadata = { namespace: 'default', name: 'shop-1a2b3c' };
  return { apiVersion: 'skein.io/v1', kind: 'GameDay', metadata, spec, ...(status && { status }) };
}

/** A Deployment whose pods have the label `app`; `container` replaces fields of theirs. */
export function deployment(app: string, replicas = 1, container: object = {}) {
  const containers = [{ name: 'main', image: 'test', ...container }];
  const template = { metadata: { labels: { app } }, spec: { containers } };
  const spec = { replicas, selector: { matchLabels: { app } }, template };
  return { metadata: { namespace: 'default', name: app }, spec };
}

export function service(app: string, port = 80, namespace = 'default') {
  const metadata = { namespace, name: app };
  return { metadata, spec: { selector: { app }, ports: [{ port }] } };
}

export function pod(app: string, nodeName: string, index = 0) {
  const metadata = { namespace: 'default', name: `${app}-${index}`, labels: { app } };
  const spec = { nodeName, containers: [{ name: 'main', image: 'test' }] };
  return { metadata, spec, status: { phase: 'Running' } };
}
