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
const from = about(
  'Makes this probe connect from the network of each ready pod with these labels. Default: the probe connects from nodes.',
  object(PODS),
);

const probe = object({
  'name!': string,
  http: object({
    // Only cluster administrators may use other hosts. Redirects are not followed.
    'url!': about(
      'The URL that this probe requests. Its host must be a Service, as NAME or NAME.NAMESPACE.svc. Only cluster administrators may use other hosts.',
      string,
    ),
    method: choice('GET', 'POST'),
    headers: map(strings),
    body: string,
    statusCode: about(
      'The HTTP status code, or the range of codes, with which a request counts as a success. Default: 200-399.',
      string,
    ),
    from,
  }),
  tcp: object({
    'address!': about(
      'The Service and port to which this probe opens TCP connections, such as db:5432.',
      string,
    ),
    from,
  }),
  ready: object({
    'kind!': choice('Deployment', 'StatefulSet', 'DaemonSet', 'ReplicaSet', 'Pod'),
    'name!': string,
    minReady: about(
      "How many of the workload's pods must be ready for this probe to pass. Default: all its pods.",
      int32(1),
    ),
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
    'When this probe must stay within maxErrorPercent and maxLatency. Continuous: also during each fault. Edge: only before a fault and after the recovery. Default: Continuous for http and tcp probes, otherwise Edge.',
    choice('Continuous', 'Edge'),
  ),
  interval: about(
    'The time between two samples of this probe. Default: 200ms for http and tcp probes, otherwise 1s.',
    string,
  ),
  timeout: about(
    'The time after which one sample of this probe counts as failed. Default: 1s for http and tcp probes, otherwise 5s.',
    string,
  ),
  maxErrorPercent: about(
    "The percentage of this probe's samples that may fail. Default: 0.",
    percent,
  ),
  // For `http`, `tcp` and `exec`. By default only the timeout limits the latency.
  maxLatency: string,
  latencyPercentile: about(
    "The percentage of this probe's samples that must be answered within maxLatency. Default: 99.",
    percent,
  ),
});

const fault = object({
  'name!': string,
  'kind!': choice(...POD_FAULT_KINDS, 'NodeChaos'),
  // The spec needs a `duration`, unless its action ends by itself, as pod-kill does.
  'spec!': about(
    "The spec of the chaos experiment that injects this fault, as for an object of the fault's kind, such as PodChaos.",
    anything,
  ),
  // Overrides the GameDay's `recovery` for this fault.
  recovery: string,
});

/** Durations are Go's (`500ms`, `1m`). */
export const GAME_DAY = object({
  'steadyState!': about(
    'The probes that define a healthy application (its steady state). They must pass before the first fault and after each fault. Probes in the mode Continuous must also pass during faults.',
    list(probe, PROBES_MAX, 1),
  ),
  'faults!': list(fault, STEPS_MAX, 1),
  draw: about(
    'Runs this many faults, drawn at random from spec.faults by spec.seed. Default: all faults run, in order.',
    int32(1, STEPS_MAX),
  ),
  seed: about(
    'The seed for the random choices of faults (see spec.draw) and of their targets. Reuse a seed to repeat a run. Default: a random seed.',
    int64(0),
  ),
  recovery: about(
    'How soon after each fault the probes in spec.steadyState must pass again. Default: 60s.',
    string,
  ),
  steadyFor: about(
    'How long the probes in spec.steadyState must keep passing before the application counts as healthy, at the start and after each fault. Default: 5s.',
    string,
  ),
  // With Continue, the next step runs after one that did not pass, if the steady state is back.
  onFailure: about(
    'What happens after a fault that did not pass. Stop ends the GameDay. Continue runs the next fault, if the probes in spec.steadyState pass again. Default: Stop.',
    choice('Stop', 'Continue'),
  ),
});
