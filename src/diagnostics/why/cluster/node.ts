/** Explains why a node is not ready, or takes no new pods. */

import { blockingBudgets, podsToDrain } from '../../../../agents/cluster/common/drain.ts';
import { isHostUp, NODE_SHUTTING_DOWN } from '../../../../agents/common/host-state.ts';
import { isCordonedForReboot, rebootNoteOf } from '../../../../agents/common/node-maintenance.ts';
import { TAINT_OUT_OF_SERVICE, TAINT_UNINITIALIZED } from '../../../../agents/common/taints.ts';
import { isUndialable } from '../../../../agents/common/undialable.ts';
import { networkFaultOf } from '../../../../agents/node/common/node-faults.ts';
import { refusedRulesOf } from '../../../../agents/node/common/rules-condition.ts';
import { HOUSEKEEPING_FAULTS } from '../../../../agents/node/common/standing-condition.ts';
import { keyOf } from '../../../client/keys.ts';
import type { Remedy } from '../../../contracts/diagnostics.ts';
import { findCondition, isConditionTrue } from '../../../resources/common/conditions.ts';
import type { Node } from '../../../resources/generated/kinds.ts';
import { kubectl, shell } from '../common/commands.ts';
import {
  type Condition,
  conditionEvidence,
  diagnose,
  type Finding,
  fine,
  isFault,
  isNew,
} from '../common/diagnosis.ts';
import type { Explainer, World } from '../common/explainer.ts';
import { warningsOf } from '../common/lookups.ts';
import { listOf, refOf } from '../common/refs.ts';
import { explainImpairment } from './impaired-node.ts';
import { explainOrphans } from './kept-volumes.ts';

const HISTORY_MAX = 3;

/** By the condition's type, the worst first. */
const PRESSURES = {
  DiskPressure: {
    state: 'has a full disk, so it evicts pods and takes no new ones',
    advice: 'free space or enlarge the disk',
    command: 'df -h /var/lib/containerd /var/lib/skein',
  },
  MemoryPressure: {
    state: 'is low on memory, so it evicts pods',
    advice: 'find the largest processes; give such pods memory limits, or add memory',
    command: 'ps -eo rss,pid,comm --sort=-rss',
  },
  PIDPressure: {
    state: 'is running out of process IDs, so it evicts pods',
    advice: 'find the process with the most threads',
    command: 'ps -eo nlwp,pid,comm --sort=-nlwp',
  },
} as const;

/** For a node that no cloud controller manager has initialized. */
export const RUN_CLOUD_CONTROLLER = {
  text: `Run your cloud's controller manager, whose pods must tolerate the taint ${TAINT_UNINITIALIZED}. If it runs, read its log`,
};

export const nodeExplainer: Explainer<Node> = {
  mayHaveProblem: (node, world) => isFault(evaluate(node, world)),
  *explain(node, world) {
    yield;
    const history = world.journal.read({ topic: 'node', subject: refOf(node) });
    const notable = (node.status?.conditions ?? []).filter(
      (one) => one.type === 'Ready' || one.status === 'True' || one === networkFaultOf(node),
    );
    const evidence = [
      ...notable.map(conditionEvidence),
      ...(node.spec?.taints ?? []).map(({ key, effect }) => ({ text: `taint ${key}:${effect}` })),
      ...history.slice(0, HISTORY_MAX).map(({ text, time }) => ({ text, time })),
      ...warningsOf(world, node),
    ];
    const finding = evaluate(node, world);
    return diagnose(node, {
      ...finding,
      cause: finding.cause + drainClause(node, world),
      evidence,
    });
  },
};

/** True if the node's pods and those of other nodes do not reach each other, by its own fault. */
export function lacksPodNetwork(node: Node | undefined): boolean {
  return networkFaultOf(node)?.status === 'True';
}

/** The remedy that lets the pods of a lost node be replaced although they must not run twice. */
export function confirmOff(node: Node): Remedy {
  return {
    text: 'Only if the machine is surely off, release its StatefulSet pods and volumes',
    command: kubectl('taint', refOf(node), `${TAINT_OUT_OF_SERVICE}=nodeshutdown:NoExecute`),
  };
}

function evaluate(node: Node, world: World): Finding {
  const { name } = node.metadata;
  const ready = findCondition(node, 'Ready');
  if (!ready && isNew(world, node)) return fine('Joining', `Node ${name} is joining the cluster`);
  const impaired = ready?.message !== NODE_SHUTTING_DOWN && explainImpairment(node);
  if (impaired) return impaired;
  if (ready?.status === 'False') return notReady(name, ready);
  if (ready?.reason === 'OlderCopy' || ready?.reason === 'LogDiverged')
    return refusedData(name, ready);
  if (ready?.status !== 'True') return isHostUp(node) ? processDown(name) : hostDown(node);
  const network = networkFaultOf(node);
  if (network?.status === 'True') return networkFails(name, network);
  for (const [reason, { state, advice, command }] of Object.entries(PRESSURES)) {
    if (!isConditionTrue(node, reason)) continue;
    const remedies = [{ text: `On ${name}, ${advice}`, command }];
    return { severity: 'error', reason, cause: `Node ${name} ${state}`, remedies };
  }
  const refused = refusedRulesOf(node);
  if (refused) return rulesRefused(name, refused);
  const isUninitialized = node.spec?.taints?.some(({ key }) => key === TAINT_UNINITIALIZED);
  if (isUninitialized) return uninitialized(node, world);
  if (network) return networkFails(name, network);
  const housekeeping = housekeepingFails(node);
  if (housekeeping) return housekeeping;
  // Orphaned volumes are reported only on a node that is not cordoned. They may stay for months,
  // and must not hide a cordon, which keeps pods waiting.
  if (!node.spec?.unschedulable) {
    return explainOrphans(node) ?? fine('Ready', `Node ${name} is ready and takes pods`);
  }
  if (isCordonedForReboot(node)) {
    return fine('Rebooting', `Node ${name} is cordoned until a RebootPolicy has rebooted it`);
  }
  return {
    severity: 'warning',
    reason: 'Cordoned',
    cause: `Node ${name} is cordoned, so it takes no new pods`,
    remedies: [
      { text: 'When its maintenance is over', command: shell('kubectl', 'uncordon', name) },
    ],
  };
}

function uninitialized(node: Node, world: World): Finding {
  const { name } = node.metadata;
  if (isNew(world, node))
    return fine(
      'Joining',
      `Node ${name} takes no pods until a cloud controller manager has initialized it`,
    );
  return {
    severity: 'error',
    reason: 'Uninitialized',
    cause: `Node ${name} takes no pods: it was started with --cloud-provider external, and no cloud controller manager has initialized it`,
    remedies: [
      RUN_CLOUD_CONTROLLER,
      {
        text: `Without a cloud, restart ${name} without --cloud-provider, and remove the taint`,
        command: kubectl('taint', refOf(node), `${TAINT_UNINITIALIZED}-`),
      },
    ],
  };
}

/** Names the budgets that hold up the drain for a reboot. Empty if the user may see none. */
function drainClause(node: Node, world: World): string {
  if (rebootNoteOf(node)?.phase !== 'Draining') return '';
  const pods = podsToDrain(world.client, node).filter((pod) => world.mayRead(refOf(pod)));
  const budgets = blockingBudgets(world.client, pods).filter((one) => world.mayRead(refOf(one)));
  if (budgets.length === 0) return '';
  return `; PodDisruptionBudget ${listOf(budgets.map(keyOf))} blocks its drain`;
}

/** A node reports itself as not ready for its container runtime, and while its machine shuts down. */
function notReady(name: string, { message, reason }: Condition): Finding {
  if (message === NODE_SHUTTING_DOWN) {
    const cause = `Node ${name} is shutting down, and stops its pods`;
    const remedies = [{ text: 'Start the machine again; it rejoins by itself' }];
    return { severity: 'error', reason: 'ShuttingDown', cause, remedies };
  }
  return {
    severity: 'critical',
    reason: 'RuntimeDown',
    cause: `Node ${name} cannot run containers: ${message ?? reason}`,
    remedies: [
      {
        text: `On ${name}, look at the container runtime`,
        command: 'systemctl status containerd docker',
      },
      { text: `On ${name}, check what else it needs`, command: 'skein doctor' },
    ],
  };
}

/**
 * The finding of a node whose data the cluster refuses. The leader writes the condition's message
 * as `cause; remedy`.
 */
function refusedData(name: string, { reason = '', message = '' }: Condition): Finding {
  const [why, remedy] = message.split('; ');
  const remedies = [{ text: `To make it a member again, ${remedy}` }];
  return {
    severity: 'critical',
    reason,
    cause: `Node ${name} cannot return by itself: ${why}`,
    remedies,
  };
}

/**
 * Skein's probes of the pod network write the message as `cause; remedy`. A CNI plugin's message
 * can have any form.
 */
function networkFails(name: string, { status, message, reason }: Condition): Finding {
  const [why, remedy] = (message || reason || 'no reason is given').split('; ');
  const state = status === 'True' ? 'has no pod network' : 'does not reach the pods of all nodes';
  return {
    severity: status === 'True' ? 'error' : 'warning',
    reason: 'NetworkUnavailable',
    cause: `Node ${name} ${state}: ${why}`,
    remedies: [
      ...(remedy ? [{ text: remedy.charAt(0).toUpperCase() + remedy.slice(1) }] : []),
      { text: `On ${name}, check its network`, command: 'skein doctor' },
    ],
  };
}

function rulesRefused(name: string, { reason = '', message = '' }: Condition): Finding {
  return {
    severity: 'error',
    reason,
    cause: `The kernel of node ${name} refuses nftables rules: ${message.split('; ')[0]}`,
    remedies: [{ text: `On ${name}, find the missing kernel module`, command: 'skein doctor' }],
  };
}

/**
 * Joins all housekeeping faults into one finding, since the overview shows only one for each node.
 */
function housekeepingFails({ metadata: { name }, status }: Node): Finding | undefined {
  const types = Object.values<string>(HOUSEKEEPING_FAULTS);
  const faults = (status?.conditions ?? [])
    .filter((one) => types.includes(one.type) && one.status === 'True')
    .map(({ type, message = '' }) => {
      const [, cause = message, remedy = 'run skein doctor'] = /^(.*); (.*)$/s.exec(message) ?? [];
      return { type, cause, remedy };
    });
  if (faults[0] === undefined) return undefined;
  return {
    severity: 'warning',
    reason: faults[0].type,
    cause: `On node ${name}, ${faults.map(({ cause }) => cause).join(', and ')}`,
    remedies: faults.map(({ remedy }) => ({ text: `On ${name}, ${remedy}` })),
  };
}

function processDown(name: string): Finding {
  return {
    severity: 'error',
    reason: 'ProcessDown',
    cause: `The Skein process on node ${name} is down or stuck; its host answers, so its pods still serve`,
    remedies: [
      { text: `On ${name}, read its last messages`, command: 'journalctl -u skein -n 50' },
      { text: `On ${name}, restart it`, command: 'systemctl restart skein' },
    ],
  };
}

function hostDown(node: Node): Finding {
  const { name } = node.metadata;
  const behindNat = isUndialable(node)
    ? '. It is behind NAT, so only its own Skein process can repair its tunnel to the other nodes. If only that process is down, its pods may still run, but Services send them no traffic'
    : '';
  return {
    severity: 'critical',
    reason: 'HostDown',
    cause: `Node ${name} is down or cut off: it sends no heartbeat, and its host does not answer${behindNat}`,
    remedies: [
      { text: 'Start the machine or repair its network; it rejoins by itself' },
      confirmOff(node),
    ],
  };
}
