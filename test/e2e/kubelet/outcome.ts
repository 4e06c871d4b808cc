/**
 * Formats the outcome of a pod in lines that are comparable between a kubelet and Skein: status,
 * conditions, containers, events and logs.
 */

import { canonicalJson } from '../../../agents/common/writes.ts';
import type { Event, Pod } from '../../../src/resources/generated/kinds.ts';

type ContainerStatus = NonNullable<NonNullable<Pod['status']>['containerStatuses']>[number];
type MountStatus = NonNullable<ContainerStatus['volumeMounts']>[number];
type ContainerState = NonNullable<ContainerStatus['state']>;

/** Values that differ in every run: names of nodes and volumes, uids, addresses, times. */
const VARYING: readonly (readonly [RegExp, string])[] = [
  [/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, '(uid)'],
  [/kube-api-access-\w{5}/g, 'kube-api-access-(id)'],
  [/\b10\.(88|244)\.\d+\.\d+/g, '(address)'],
  [/back-off \d+m?\d*s/g, 'back-off (time)'],
  [/\w{3} {1,2}\d+ \d\d:\d\d/g, '(date)'],
  [/docker\.io\/library\//g, ''],
  // Text of a plugin in later schedulers.
  [/no new claims to deallocate, /g, ''],
  [/\r/g, ''],
];
/** Events caused by a busy machine. */
const OF_LOAD = /timed out|context deadline exceeded/;

/** Returns a pod's lines; `node` is the name of its node. */
export function linesOf(pod: Pod, events: readonly Event[], node: string): ReadonlySet<string> {
  const { phase, reason = '', message = '', qosClass } = pod.status ?? {};
  const lines = [`${phase} ${qosClass} ${reason} ${message}`];
  for (const { type, status, reason = '', message = '' } of pod.status?.conditions ?? []) {
    lines.push(`condition ${type} ${status} ${reason} ${message}`);
  }
  const { initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
  for (const status of [...initContainerStatuses, ...containerStatuses]) {
    lines.push(...containerLines(status));
  }
  for (const { involvedObject, type, reason, message = '' } of events) {
    if (involvedObject.name !== pod.metadata.name || OF_LOAD.test(message)) continue;
    lines.push(`event ${type} ${reason} ${involvedObject.fieldPath ?? ''} ${message}`);
  }
  return new Set(lines.map((line) => plain(line.replaceAll(node, '(node)'))));
}

export const logLine = (container: string, text: string): string =>
  plain(`log ${container} ${text}`);

function containerLines(status: ContainerStatus): string[] {
  const {
    name,
    image,
    ready,
    started,
    state = {},
    lastState = {},
    volumeMounts,
    resources,
  } = status;
  return [
    `container ${name} ${stateLine(state)}`,
    `container ${name} before ${stateLine(lastState)}`,
    `container ${name} of ${image} ready ${ready} started ${started}`,
    `container ${name} resources ${canonicalJson(resources)}`,
    ...(volumeMounts ?? []).map((mount) => `container ${name} mount ${mountLine(mount)}`),
  ];
}

function mountLine({ name, mountPath, readOnly, recursiveReadOnly }: MountStatus): string {
  return `${name} ${mountPath} ${readOnly ? `read-only ${recursiveReadOnly}` : ''}`;
}

function stateLine({ waiting, running, terminated }: ContainerState): string {
  if (waiting) return `waits ${waiting.reason} ${waiting.message ?? ''}`;
  if (running) return 'runs';
  if (terminated === undefined) return '';
  return `ended ${terminated.exitCode} ${terminated.reason} ${terminated.message ?? ''}`;
}

function plain(line: string): string {
  let text = line;
  for (const [varying, name] of VARYING) text = text.replaceAll(varying, name);
  return text.trimEnd();
}
