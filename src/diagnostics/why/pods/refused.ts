/** The types and helpers for describing a scheduler's refusal. */

import type { NodeInfo } from '../../../../agents/cluster/scheduler/node-info.ts';
import type { PodInfo } from '../../../../agents/cluster/scheduler/requests.ts';
import type { Remedy } from '../../../contracts/diagnostics.ts';
import type { Node } from '../../../resources/generated/kinds.ts';
import { listOf } from '../common/refs.ts';
import type { PodCase } from './pod-case.ts';
import type { Refusal } from './verdicts.ts';

export type Refused = PodCase & {
  readonly info: PodInfo;
  readonly refusal: Refusal;
  /** The nodes with this refusal that the user may get; perhaps none. */
  readonly nodes: readonly NodeInfo[];
  /** The text is about `nodes[0]` alone, not about the cluster. */
  readonly isOne?: boolean;
};

export type Obstacle = {
  readonly reason: string;
  readonly text: string;
  readonly remedies: readonly Remedy[];
  /** A node whose own problem is the root cause. */
  readonly node?: Node | undefined;
};

export const ADD_NODE: Remedy = { text: 'Add a node to the cluster' };

/** `node a has`, `nodes a, b have`. */
export function nodesThat({ nodes }: Refused, singular: string, plural: string): string {
  const names = listOf(nodes.map(({ name }) => name));
  if (nodes.length === 0) return `the nodes ${plural}`;
  return nodes.length === 1 ? `node ${names} ${singular}` : `nodes ${names} ${plural}`;
}
