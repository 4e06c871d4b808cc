/**
 * The kubelet's cgroup names: kubepods, below it one per QoS class except Guaranteed, below that
 * one per pod. Pure.
 */

import type { QosClass } from '../../../../src/resources/core/pod/qos.ts';

/** The components of a cgroup's path; empty for the root. */
export type Group = readonly string[];

/** The runtime's cgroup driver, which determines the format of CgroupParent. */
export type GroupDriver = 'cgroupfs' | 'systemd';

const PODS = 'kubepods';
const CLASS: Readonly<Record<QosClass, Group>> = {
  Guaranteed: [],
  Burstable: ['burstable'],
  BestEffort: ['besteffort'],
};

/** The parent of the node's test sandbox, where the runtime has no default that works. */
export const PROBE_GROUP: Group = ['skein_probe'];

/** Splits --cgroup-root: `/lab/node1` is lab, node1. */
export function rootGroup(path: string): Group {
  return path.split('/').filter((name) => name !== '');
}

/** The kubepods cgroup. */
export function podsGroup(root: Group): Group {
  return [...root, PODS];
}

/** The cgroup of a QoS class. */
export function classGroup(root: Group, qos: QosClass): Group {
  return [...podsGroup(root), ...CLASS[qos]];
}

/** The cgroup of one pod. */
export function podGroup(root: Group, qos: QosClass, uid: string): Group {
  return [...classGroup(root, qos), `pod${uid}`];
}

/** The cgroup's name as the runtime's CgroupParent. */
export function parentName(group: Group, driver: GroupDriver): string {
  return driver === 'systemd' ? sliceName(group) : `/${group.join('/')}`;
}

/** The cgroup's path relative to the mount of a hierarchy. */
export function groupPath(group: Group, driver: GroupDriver): string {
  if (driver === 'cgroupfs') return group.join('/');
  return group.map((_, index) => sliceName(group.slice(0, index + 1))).join('/');
}

/** A dash in a slice's name separates levels, so dashes within a component are replaced. */
function sliceName(group: Group): string {
  const names = group.map((name) => name.replaceAll('-', '_'));
  return names.length === 0 ? '-.slice' : `${names.join('-')}.slice`;
}
