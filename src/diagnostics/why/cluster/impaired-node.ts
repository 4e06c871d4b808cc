/** Explains the verdict on a half-broken node: the broken part, what follows from it, and the remedy. */

import { isNodeReady } from '../../../../agents/common/host-state.ts';
import {
  IMPAIRED_REASONS,
  isClosed,
  isOutOfService,
} from '../../../../agents/common/node-health.ts';
import { brokenPartOf } from '../../../../agents/node/common/node-faults.ts';
import { NODE_PARTS, type NodePart } from '../../../contracts/node-health.ts';
import type { Node } from '../../../resources/generated/kinds.ts';
import type { Finding } from '../common/diagnosis.ts';

type Advice = { readonly state: string; readonly advice: string; readonly command: string };

const PARTS: Readonly<Record<NodePart, Advice>> = {
  descriptors: {
    state: 'has run out of file descriptors',
    advice: 'find the process with the most open files and connections',
    command: 'ss -tnp',
  },
  disk: {
    state: 'has a broken disk',
    advice: "look for the kernel's disk errors, and replace the disk",
    command: 'dmesg --level=err,crit',
  },
  runtime: {
    state: 'cannot run containers',
    advice: 'look at the container runtime',
    command: 'systemctl status containerd docker',
  },
  sandbox: {
    state: 'cannot start pods',
    advice: 'check the container runtime and the CNI plugins',
    command: 'skein doctor',
  },
  'cluster-state': {
    state: "does not receive the cluster's changes",
    advice: 'check the link to the leader in both directions, also with large packets',
    command: 'skein status',
  },
  'service-rules': {
    state: 'cannot update its Service rules',
    advice: 'find the missing kernel module',
    command: 'skein doctor',
  },
  link: {
    state: 'has a broken network link',
    advice: 'compare the MTU of its network device with that of the network',
    command: 'ip link',
  },
  presence: {
    state: 'keeps disconnecting and returning',
    advice: 'check its cable and its power, and whether Skein keeps crashing',
    command: 'journalctl -u skein -n 50',
  },
  processor: {
    state: 'gets too little processor time',
    advice: "find the busiest processes, and check the CPU limit of Skein's service",
    command: 'ps -eo pcpu,pid,comm --sort=-pcpu',
  },
  clock: {
    state: 'has a wrong clock',
    advice: 'set the clock, and turn on time synchronization',
    command: 'timedatectl',
  },
};

/** Undefined unless the node is impaired and alive: on a lost node, the verdict is outdated. */
export function explainImpairment(node: Node): Finding | undefined {
  const { name } = node.metadata;
  const { reason = '', message } = brokenPartOf(node) ?? {};
  const part = NODE_PARTS.find((one) => IMPAIRED_REASONS[one] === reason);
  const isOut = isOutOfService(node);
  if (part === undefined || !(isOut || isNodeReady(node))) return undefined;
  const effect = isOut ? '; it is out of service' : isClosed(node) ? '; it takes no new pods' : '';
  const { state, advice, command } = PARTS[part];
  return {
    severity: isOut ? 'critical' : 'error',
    reason,
    cause: `Node ${name} ${state}: ${message}${effect}`,
    remedies: [
      { text: `On ${name}, ${advice}`, command },
      { text: 'The node returns by itself once it works' },
    ],
  };
}
