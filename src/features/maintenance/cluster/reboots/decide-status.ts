/** Computes the status of a RebootPolicy. Pure. */

import { isOverdue, type Step, standingResult, whyPassedOver } from './decide-reboot.ts';
import type { NodeFacts, PolicyFacts, World } from './facts.ts';
import { RESULT_ANNOTATION, type RebootResult } from './reboot-result.ts';

type Verdict = { readonly reason: string; readonly message: string };

export type Standing = {
  readonly nodes: number;
  readonly pending: number;
  readonly node?: string;
  readonly healthy: Verdict & { readonly status: 'True' | 'False' | 'Unknown' };
};

/** Advice for the results that need an operator's attention. */
export const REMEDIES: Partial<Record<RebootResult['reason'], string>> = {
  DrainTimedOut:
    'make room for its pods, relax their PodDisruptionBudget or raise spec.drainTimeoutSeconds',
  RebootFailed: 'look at systemd-inhibit --list and the journal there',
  RebootStillRequired:
    'find what creates /run/reboot-required at its boot, or see "dnf needs-restarting -r"',
};

/** `step` is the next step of the whole cluster, which may concern a node of another policy. */
export function decideStatus(policy: PolicyFacts, world: World, step: Step | undefined): Standing {
  const own = world.nodes.filter((node) => node.policy === policy);
  const pending = own.filter(({ report, note }) => report?.isRequired || note);
  const current = own.find(({ note }) => note);
  const fault = faultOf(policy, own);
  return {
    nodes: own.length,
    pending: pending.length,
    ...(current && { node: current.name }),
    healthy: fault ? { status: 'False', ...fault } : progressOf(own, step),
  };
}

function faultOf(
  { returnTimeoutSeconds }: PolicyFacts,
  own: readonly NodeFacts[],
): Verdict | undefined {
  const missing = own.find(isOverdue)?.name;
  if (missing) {
    const message = `Node ${missing} has not returned from its reboot within ${returnTimeoutSeconds} s, so no other node is rebooted; start the machine, or give it up with skein remove ${missing}`;
    return { reason: 'NodeNotReturned', message };
  }
  if (own.length === 0) {
    const message =
      'It selects no node, or only nodes that belong to another policy, whose name sorts first; correct spec.nodeSelector';
    return { reason: 'NoNodes', message };
  }
  return own.map(faultOfNode).find((fault) => fault);
}

function faultOfNode(node: NodeFacts): Verdict | undefined {
  const result = standingResult(node);
  const remedy = result && REMEDIES[result.reason];
  if (result && remedy) {
    const retry = `kubectl annotate node ${node.name} ${RESULT_ANNOTATION}-`;
    return { reason: result.reason, message: `${result.message}; ${remedy}, then run ${retry}` };
  }
  if (node.report?.refusal === undefined || node.note) return undefined;
  const message = `Node ${node.name} cannot reboot: ${node.report.refusal}; repair that, or leave it out of spec.nodeSelector`;
  return { reason: 'CannotReboot', message };
}

function progressOf(own: readonly NodeFacts[], step: Step | undefined): Standing['healthy'] {
  if (step && own.includes(step.node)) {
    return { status: 'True', reason: step.node.note?.phase ?? 'Waiting', message: step.message };
  }
  const waiting = own.find(({ report }) => report?.isRequired);
  if (waiting) {
    const why = whyPassedOver(waiting) ?? 'a node of another policy comes first';
    return { status: 'True', reason: 'Waiting', message: `Node ${waiting.name} waits: ${why}` };
  }
  const silent = own.find(({ report }) => report === undefined);
  if (!silent) return { status: 'True', reason: 'Idle', message: 'No node asks for a reboot' };
  const message = `Node ${silent.name} does not answer whether it needs a reboot`;
  return { status: 'Unknown', reason: 'NodeSilent', message };
}
