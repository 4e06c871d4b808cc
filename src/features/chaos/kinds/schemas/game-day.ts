/** The spec of a GameDay. */

import * as v from 'valibot';
import {
  about,
  choice,
  int32,
  int64,
  intOrString,
  list,
  map,
  object,
} from '../../../../resources/declared/schema.ts';
import { POD_FAULT_KINDS } from '../kinds.ts';
import { anything, type Spec, string, stringMap, strings } from './shared.ts';

export type GameDaySpec = Spec<typeof GAME_DAY>;
export type GameDayFault = Spec<typeof fault>;
/** One part of the steady state. It has exactly one of `http`, `tcp`, `ready`, `exec` and `metric`. */
export type SteadyProbe = Spec<typeof probe>;
export type HttpProbe = NonNullable<SteadyProbe['http']>;
export type ReadyProbe = NonNullable<SteadyProbe['ready']>;
export type MetricProbe = NonNullable<SteadyProbe['metric']>;
/**
 * Selects pods in the GameDay's namespace. The steady state needs a sample from every selected pod.
 */
export type ProbePods = Spec<typeof from>;

const PROBES_MAX = 10;
const STEPS_MAX = 50;

const percent = v.pipe(v.number(), v.minValue(0), v.maxValue(100));
const PODS = { 'labelSelectors!': stringMap };
const from = about('Connects from the network of these pods. Default: from nodes.', object(PODS));

const probe = object({
  'name!': string,
  http: object({
    // Only cluster administrators may use other hosts. Redirects are not followed.
    'url!': about('Its host is a Service: NAME or NAME.NAMESPACE.svc.', string),
    method: choice('GET', 'POST'),
    headers: map(strings),
    body: string,
    statusCode: about('A code or a range. Default: 200-399.', string),
    from,
  }),
  tcp: object({ 'address!': about('A Service and its port, such as db:5432.', string), from }),
  ready: object({
    'kind!': choice('Deployment', 'StatefulSet', 'DaemonSet', 'ReplicaSet', 'Pod'),
    'name!': string,
    minReady: about('Default: all its pods.', int32(1)),
  }),
  // Passes if the command exits with 0. The default container is the pod's first.
  exec: object({ ...PODS, container: string, 'command!': list(string, 100, 1) }),
  // A custom metric if `pods` or `object` is set, otherwise an external metric. `selector` selects
  // the metric's series by label. Every value must be between `min` and `max`.
  metric: object({
    'name!': string,
    pods: object(PODS),
    object: object({ apiVersion: string, 'kind!': string, 'name!': string }),
    selector: stringMap,
    min: intOrString,
    max: intOrString,
  }),
  // Continuous: the limits are also checked over the worst seconds of each step. Edge: they are
  // checked only before the fault and after the recovery.
  mode: about(
    'Whether the limits also hold during faults. Default: Continuous for http and tcp, else Edge.',
    choice('Continuous', 'Edge'),
  ),
  interval: about('Default: 200ms for http and tcp, else 1s.', string),
  timeout: about('Default: 1s for http and tcp, else 5s.', string),
  maxErrorPercent: about('Default: 0.', percent),
  // For `http`, `tcp` and `exec`. By default only the timeout limits the latency.
  maxLatency: string,
  latencyPercentile: about('The share that must be within maxLatency. Default: 99.', percent),
});

const fault = object({
  'name!': string,
  'kind!': choice(...POD_FAULT_KINDS, 'NodeChaos'),
  // The spec needs a `duration`, unless its action ends by itself, as pod-kill does.
  'spec!': about('The spec of that kind.', anything),
  // Overrides the GameDay's `recovery` for this fault.
  recovery: string,
});

/** Durations are Go's (`500ms`, `1m`). */
export const GAME_DAY = object({
  'steadyState!': about('What must hold before, during and after.', list(probe, PROBES_MAX, 1)),
  'faults!': list(fault, STEPS_MAX, 1),
  draw: about('Runs this many faults, drawn by the seed. Default: each.', int32(1, STEPS_MAX)),
  seed: about('Decides the draw and the targets. Default: random.', int64(0)),
  recovery: about('The time allowed for recovery after each fault. Default: 60s.', string),
  steadyFor: about('How long the steady state must hold to count. Default: 5s.', string),
  // With Continue, the next step runs after one that did not pass, if the steady state is back.
  onFailure: about('Default: Stop.', choice('Stop', 'Continue')),
});
