/** The spec of a GameDay. */

import {
  about,
  choice,
  type Fields,
  int32,
  list,
  map,
  object,
  type Schema,
} from '../../../../resources/apiextensions/schema-builders.ts';
import { POD_FAULT_KINDS } from '../kinds.ts';
import { anything, string, stringMap, strings } from './shared.ts';

const PROBES_MAX = 10;
const STEPS_MAX = 50;

const percent: Schema = { type: 'number', minimum: 0, maximum: 100 };
const quantity: Schema = { 'x-kubernetes-int-or-string': true };
const PODS: Fields = { 'labelSelectors!': stringMap };
const from = about('Connects from the network of these pods. Default: from nodes.', object(PODS));

const probe = object({
  'name!': string,
  http: object({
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
  exec: object({ ...PODS, container: string, 'command!': list(string, 100, 1) }),
  metric: object({
    'name!': string,
    pods: object(PODS),
    object: object({ apiVersion: string, 'kind!': string, 'name!': string }),
    selector: stringMap,
    min: quantity,
    max: quantity,
  }),
  mode: about(
    'Whether the limits also hold during faults. Default: Continuous for http and tcp, else Edge.',
    choice('Continuous', 'Edge'),
  ),
  interval: about('Default: 200ms for http and tcp, else 1s.', string),
  timeout: about('Default: 1s for http and tcp, else 5s.', string),
  maxErrorPercent: about('Default: 0.', percent),
  maxLatency: string,
  latencyPercentile: about('The share that must be within maxLatency. Default: 99.', percent),
});

const fault = object({
  'name!': string,
  'kind!': choice(...POD_FAULT_KINDS, 'NodeChaos'),
  'spec!': about('The spec of that kind.', anything),
  recovery: string,
});

export const GameDay = object({
  'steadyState!': about('What must hold before, during and after.', list(probe, PROBES_MAX, 1)),
  'faults!': list(fault, STEPS_MAX, 1),
  draw: about('Runs this many faults, drawn by the seed. Default: each.', int32(1, STEPS_MAX)),
  seed: about('Decides the draw and the targets. Default: random.', int32(0)),
  recovery: about('The time allowed for recovery after each fault. Default: 60s.', string),
  steadyFor: about('How long the steady state must hold to count. Default: 5s.', string),
  onFailure: about('Default: Stop.', choice('Stop', 'Continue')),
});
