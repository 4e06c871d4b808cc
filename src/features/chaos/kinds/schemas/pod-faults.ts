/** The specs of Chaos Mesh's kinds that disturb pods, with its fields and defaults. */

import {
  about,
  choice,
  type Fields,
  int32,
  list,
  object,
  orElse,
} from '../../../../resources/apiextensions/schema-builders.ts';
import { boolean, duration, integer, POD_SELECTOR, string, stringMap, strings } from './shared.ts';

const ON_PODS: Fields = {
  ...POD_SELECTOR,
  duration,
  remoteCluster: about('Not supported.', string),
};
const ON_CONTAINERS: Fields = { ...ON_PODS, containerNames: strings };

const natural = { ...integer, minimum: 0 };
const positive = { ...integer, minimum: 1 };
const correlation = orElse('0', string);

export const PodChaos = object({
  ...ON_CONTAINERS,
  'action!': choice('pod-kill', 'pod-failure', 'container-kill'),
  gracePeriod: about('For pod-kill, in seconds. Default: 0.', natural),
});

export const NetworkChaos = object({
  ...ON_PODS,
  'action!': choice('netem', 'delay', 'loss', 'duplicate', 'corrupt', 'partition', 'bandwidth'),
  direction: orElse('to', choice('to', 'from', 'both')),
  target: about('The pods at the other end.', object(POD_SELECTOR)),
  externalTargets: about('Addresses, ranges or names at the other end.', strings),
  device: string,
  targetDevice: string,
  delay: object({
    'latency!': string,
    jitter: orElse('0ms', string),
    correlation,
    reorder: object({ 'reorder!': string, 'gap!': integer, correlation }),
  }),
  loss: object({ 'loss!': string, correlation }),
  duplicate: object({ 'duplicate!': string, correlation }),
  corrupt: object({ 'corrupt!': string, correlation }),
  bandwidth: object({
    'rate!': string,
    'limit!': positive,
    'buffer!': positive,
    peakrate: natural,
    minburst: natural,
  }),
  rate: object({ 'rate!': string }),
});

const STRESSOR: Fields = { 'workers!': int32(undefined, 8192), options: strings };

export const StressChaos = object({
  ...ON_CONTAINERS,
  stressors: object({
    cpu: object({ ...STRESSOR, load: int32(0, 100) }),
    memory: object({ ...STRESSOR, size: string, oomScoreAdj: orElse(0, int32(-1000, 1000)) }),
  }),
  stressngStressors: string,
});

export const DNSChaos = object({
  ...ON_CONTAINERS,
  'action!': choice('error', 'random'),
  patterns: about('The names that fail, such as shop.*. Default: all.', strings),
});

export const HTTPChaos = object({
  ...ON_PODS,
  'target!': choice('Request', 'Response'),
  port: int32(),
  path: string,
  method: string,
  code: int32(),
  request_headers: stringMap,
  response_headers: stringMap,
  abort: boolean,
  delay: string,
  replace: object({
    path: string,
    method: string,
    code: int32(),
    body: about('In Base64.', string),
    queries: stringMap,
    headers: stringMap,
  }),
  patch: object({
    body: object({ 'type!': string, 'value!': string }),
    queries: list(strings),
    headers: list(strings),
  }),
  tls: object({
    'secretName!': string,
    'secretNamespace!': string,
    'certName!': string,
    'keyName!': string,
    caName: string,
  }),
});

const time = object({ 'sec!': integer, 'nsec!': integer });

export const IOChaos = object({
  ...ON_CONTAINERS,
  'action!': choice('latency', 'fault', 'attrOverride', 'mistake'),
  'volumePath!': about('Where the volume is mounted in the container.', string),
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

export const TimeChaos = object({
  ...ON_CONTAINERS,
  'timeOffset!': about('Added to the clocks, such as -10m.', string),
  clockIds: orElse(['CLOCK_REALTIME'], strings),
});
