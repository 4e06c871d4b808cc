/** The faults that a Node's conditions report besides its readiness. */

import type { Node, NodeCondition } from '../../../src/resources/generated/kinds.ts';
import { IMPAIRED_REASONS, impairmentOf } from '../../common/node-health.ts';
import { refusedRulesOf } from './rules-condition.ts';

/** `NetworkUnavailable: <its message>`, for each condition that reports a fault. */
export function faultsOf(node: Node | undefined): string[] {
  const pressures = (node?.status?.conditions ?? []).filter(
    ({ type, status }) => type.endsWith('Pressure') && status === 'True',
  );
  const broken = brokenPartOf(node);
  return [
    broken && { ...broken, type: broken.reason ?? broken.type },
    networkFaultOf(node),
    refusedRulesOf(node),
    ...pressures,
  ].flatMap((one) => (one ? [one.message ? `${one.type}: ${one.message}` : one.type] : []));
}

/** The condition `Impaired` while it holds, unless another condition says the same in more detail. */
export function brokenPartOf(node: Node | undefined): NodeCondition | undefined {
  const impaired = impairmentOf(node);
  const isRepeated = impaired?.reason === IMPAIRED_REASONS['service-rules'] && refusedRulesOf(node);
  return isRepeated ? undefined : impaired;
}

/** The condition NetworkUnavailable, also where it blames no single node, or only some paths fail. */
export function networkFaultOf(node: Node | undefined): NodeCondition | undefined {
  return node?.status?.conditions?.find(
    ({ type, status, reason }) =>
      type === 'NetworkUnavailable' && (status !== 'False' || reason === 'SomeNodesUnreachable'),
  );
}
