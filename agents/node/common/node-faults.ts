/** The faults that a Node's conditions report besides its readiness. */

import type { Node, NodeCondition } from '../../../src/resources/generated/kinds.ts';
import { refusedRulesOf } from './rules-condition.ts';

/** `NetworkUnavailable: <its message>`, for each condition that reports a fault. */
export function faultsOf(node: Node | undefined): string[] {
  const pressures = (node?.status?.conditions ?? []).filter(
    ({ type, status }) => type.endsWith('Pressure') && status === 'True',
  );
  return [networkFaultOf(node), refusedRulesOf(node), ...pressures].flatMap((one) =>
    one ? [one.message ? `${one.type}: ${one.message}` : one.type] : [],
  );
}

/** The condition NetworkUnavailable, also where it blames no single node, or only some paths fail. */
export function networkFaultOf(node: Node | undefined): NodeCondition | undefined {
  return node?.status?.conditions?.find(
    ({ type, status, reason }) =>
      type === 'NetworkUnavailable' && (status !== 'False' || reason === 'SomeNodesUnreachable'),
  );
}
