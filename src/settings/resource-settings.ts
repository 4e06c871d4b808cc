/**
 * Settings for the resources of pods on this machine. Names and meanings are those of a kubelet.
 */

import { totalmem } from 'node:os';
import {
  hardDefaults,
  readGracePeriod,
  readReclaim,
  readThreshold,
  SIGNALS,
} from '../../agents/node/pods/eviction/thresholds.ts';
import { parseQuantity } from '../resources/common/quantity.ts';
import { byDefault, duration, expected, list, path, text, whole } from './setting-readers.ts';

/** The fixed part of the default of `kubeReserved`. */
export const KUBE_RESERVED_MIB = 200;

const RESERVABLE = ['cpu', 'memory', 'ephemeral-storage', 'pid'];
const THRESHOLDS_MAX = SIGNALS.length;
const PIDS_MAX = 4_194_304;

const reserved = (value: unknown): string => {
  const [name = '', amount = '', ...more] = text(value).split('=');
  const quantity = parseQuantity(amount);
  const fits = RESERVABLE.includes(name) && more.length === 0 && quantity && quantity.nanos >= 0n;
  return fits
    ? text(value)
    : expected(`amounts like memory=200Mi, each of ${RESERVABLE.join(', ')}`);
};

/** Parses lists whose items `read` accepts; an empty text is an empty list. */
const items =
  (max: number, read: (text: string) => unknown) =>
  (value: unknown): string[] => {
    if (value === '') return [];
    return list(max, (item) => {
      read(text(item));
      return text(item);
    })(value);
  };

/** By their YAML keys, as in SETTINGS. */
export const RESOURCE_SETTINGS = {
  cgroupRoot: {
    describe: 'parent cgroup of all pods; nodes that share a machine each need their own',
    ...byDefault('/'),
    read: path,
  },
  kubeReserved: {
    describe:
      'resources reserved for Skein and the container runtime, separated by commas: cpu=100m,memory=200Mi,ephemeral-storage=1Gi,pid=1000',
    shownDefault: `${KUBE_RESERVED_MIB}Mi of memory, and 9Mi for each pod that the node can hold`,
    fallback: () => undefined,
    read: (value: unknown): readonly string[] | undefined =>
      value === undefined ? undefined : items(RESERVABLE.length, reserved)(value),
  },
  systemReserved: {
    describe: 'resources reserved for the operating system, in the format of --kube-reserved',
    ...byDefault(['memory=100Mi']),
    read: items(RESERVABLE.length, reserved),
  },
  podPidsLimit: {
    describe: 'maximum number of processes in a pod; 0: no limit',
    ...byDefault(0),
    read: whole(0, PIDS_MAX),
  },
  evictionHard: {
    describe: `thresholds at which pods are evicted at once, separated by commas; signals are ${SIGNALS.join(', ')}`,
    shownDefault: `${hardDefaults()}; for memory at most 10%`,
    fallback: () => hardDefaults(totalmem()),
    read: items(THRESHOLDS_MAX, readThreshold),
  },
  evictionSoft: {
    describe:
      'thresholds at which pods are evicted after a grace period, in the format of --eviction-hard',
    ...byDefault([]),
    read: items(THRESHOLDS_MAX, readThreshold),
  },
  evictionSoftGracePeriod: {
    describe: 'grace period of each threshold of --eviction-soft: memory.available=1m30s',
    ...byDefault([]),
    read: items(THRESHOLDS_MAX, readGracePeriod),
  },
  evictionMinimumReclaim: {
    describe: 'amount that an eviction frees beyond its threshold: nodefs.available=500Mi',
    ...byDefault([]),
    read: items(THRESHOLDS_MAX, readReclaim),
  },
  evictionPressureTransitionPeriod: {
    describe: 'how long a node keeps a pressure condition after the pressure has ended',
    ...byDefault('5m'),
    read: duration,
  },
  evictionMaxPodGracePeriod: {
    describe: 'longest termination grace period, in seconds, of a pod that a soft threshold evicts',
    ...byDefault(0),
    read: whole(0, 3600),
  },
} as const;
