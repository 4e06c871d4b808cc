/** The specs of Chaos Mesh's kinds that disturb pods, with its fields and defaults. */

import type * as v from 'valibot';
import {
  about,
  choice,
  flag,
  int32,
  integer,
  list,
  type ObjectOf,
  object,
  orElse,
} from '../../../../resources/declared/schema.ts';
import { duration, POD_SELECTOR, type Spec, string, stringMap, strings } from './shared.ts';

export type PodSelector = Spec<ObjectOf<typeof POD_SELECTOR>>;
/** The fields of every kind that disturbs pods. */
export type PodFaultSpec = Spec<ObjectOf<typeof ON_PODS>>;
export type PodChaosSpec = Spec<typeof POD_CHAOS>;
export type NetworkChaosSpec = Spec<typeof NETWORK_CHAOS>;
export type StressChaosSpec = Spec<typeof STRESS_CHAOS>;
export type DnsChaosSpec = Spec<typeof DNS_CHAOS>;
export type HttpChaosSpec = Spec<typeof HTTP_CHAOS> & { readonly port: number };
export type IOChaosSpec = Spec<typeof IO_CHAOS>;
export type TimeChaosSpec = Spec<typeof TIME_CHAOS>;

const ON_PODS = {
  ...POD_SELECTOR,
  duration,
  remoteCluster: about('Not supported: Skein runs experiments only in its own cluster.', string),
};
const ON_CONTAINERS = { ...ON_PODS, containerNames: strings };

const natural = integer(0);
const positive = integer(1);
const correlation = orElse('0', string);

/**
 * For pod-kill and container-kill, `duration` is how long to wait for a target. Default: a minute.
 */
export const POD_CHAOS = object({
  ...ON_CONTAINERS,
  'action!': choice('pod-kill', 'pod-failure', 'container-kill'),
  gracePeriod: about(
    'For the action pod-kill: the grace period, in seconds, with which the pods are deleted. Default: 0.',
    natural,
  ),
});

/** Percentages are decimal numbers in strings, from 0 to 100. */
export const NETWORK_CHAOS = object({
  ...ON_PODS,
  'action!': choice('netem', 'delay', 'loss', 'duplicate', 'corrupt', 'partition', 'bandwidth'),
  // The direction is relative to the selected pods: `to` affects the packets that they send.
  direction: orElse('to', choice('to', 'from', 'both')),
  target: about(
    'Limits the fault to the traffic between the pods in spec.selector and the pods selected here. Without target and externalTargets, all traffic is affected.',
    object(POD_SELECTOR),
  ),
  externalTargets: about(
    'Limits the fault to the traffic between the pods in spec.selector and these IP addresses, CIDR blocks or fully qualified DNS names, each with an optional port. At most 100 entries.',
    strings,
  ),
  device: string,
  targetDevice: string,
  delay: object({
    'latency!': string,
    jitter: orElse('0ms', string),
    correlation,
    reorder: object({ 'reorder!': string, 'gap!': integer(), correlation }),
  }),
  loss: object({ 'loss!': string, correlation }),
  duplicate: object({ 'duplicate!': string, correlation }),
  corrupt: object({ 'corrupt!': string, correlation }),
  bandwidth: object({
    'rate!': string,
    // In bytes, as are `buffer` and `minburst`.
    'limit!': positive,
    'buffer!': positive,
    // In bits per second.
    peakrate: natural,
    minburst: natural,
  }),
  rate: object({ 'rate!': string }),
});

const STRESSOR = { 'workers!': int32(undefined, 8192), options: strings };

export const STRESS_CHAOS = object({
  ...ON_CONTAINERS,
  stressors: object({
    // `load` is each worker's percentage of a CPU. Default: 100.
    cpu: object({ ...STRESSOR, load: int32(0, 100) }),
    // `size` is the total for all workers, in bytes or as a percentage of the memory limit.
    // Default: 256MiB.
    memory: object({ ...STRESSOR, size: string, oomScoreAdj: orElse(0, int32(-1000, 1000)) }),
  }),
  // Arguments of stress-ng.
  stressngStressors: string,
});

export const DNS_CHAOS = object({
  ...ON_CONTAINERS,
  'action!': choice('error', 'random'),
  patterns: about(
    'The DNS names whose lookups are affected, such as shop.*. In a pattern, ? matches one character, and a final * matches any ending. Default: all names.',
    strings,
  ),
});

/** A list of name-value pairs. `httpChaosRules` checks that each item has exactly two strings. */
const pairs = list(strings as v.GenericSchema as v.GenericSchema<[name: string, value: string]>);

export const HTTP_CHAOS = object({
  ...ON_PODS,
  'target!': choice('Request', 'Response'),
  // The pod's port, not a Service's. `httpChaosRules` requires it.
  port: int32(),
  path: string,
  method: string,
  code: int32(),
  request_headers: stringMap,
  response_headers: stringMap,
  abort: flag,
  delay: string,
  replace: object({
    path: string,
    method: string,
    code: int32(),
    body: about(
      'The body that replaces the body of the request or response, encoded in base64.',
      string,
    ),
    queries: stringMap,
    headers: stringMap,
  }),
  patch: object({
    body: object({ 'type!': string, 'value!': string }),
    queries: pairs,
    headers: pairs,
  }),
  tls: object({
    'secretName!': string,
    'secretNamespace!': string,
    'certName!': string,
    'keyName!': string,
    caName: string,
  }),
});

const time = object({ 'sec!': integer(), 'nsec!': integer() });

export const IO_CHAOS = object({
  ...ON_CONTAINERS,
  'action!': choice('latency', 'fault', 'attrOverride', 'mistake'),
  'volumePath!': about(
    'The path in the container at which the volume is mounted. The fault affects the files of that volume.',
    string,
  ),
  path: string,
  methods: strings,
  percent: orElse(100, int32(0, 100)),
  delay: string,
  errno: natural,
  attr: object({
    ino: natural,
    size: natural,
    blocks: natural,
    atime: time,
    mtime: time,
    ctime: time,
    kind: string,
    perm: natural,
    nlink: natural,
    uid: natural,
    gid: natural,
    rdev: natural,
  }),
  mistake: object({
    filling: choice('zero', 'random'),
    maxOccurrences: positive,
    maxLength: positive,
  }),
});

export const TIME_CHAOS = object({
  ...ON_CONTAINERS,
  'timeOffset!': about(
    'The time that is added to the clocks of the containers, such as 1h or -10m.',
    string,
  ),
  clockIds: orElse(['CLOCK_REALTIME'], strings),
});
