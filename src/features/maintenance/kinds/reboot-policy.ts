/** The kind RebootPolicy. Pure. */

import { CONDITIONS, HEALTHY_COLUMN, HEALTHY_PATH } from '../../../extension/kinds/conditions.ts';
import {
  AGE_COLUMN,
  declareCustomKind,
  rootSchema,
  type Stored,
} from '../../../resources/declared/kind.ts';
import {
  about,
  flag,
  int32,
  map,
  object,
  orElse,
  text,
} from '../../../resources/declared/schema.ts';
import { WINDOW_SCHEMA } from './maintenance-window.ts';

export type RebootPolicy = Stored<typeof REBOOT_POLICIES>;
export type RebootPolicySpec = RebootPolicy['spec'];

declare module '../../../resources/declared/kind.ts' {
  interface DeclaredKinds {
    [REBOOT_POLICIES.name]: RebootPolicy;
  }
}

const seconds = (fallback: number, minimum: number) => orElse(fallback, int32(minimum, 86_400));

const SPEC = object({
  nodeSelector: about(
    'The labels that a node must have for this policy to reboot it. Default: all nodes.',
    map(text(0, 63), 64),
  ),
  window: WINDOW_SCHEMA,
  suspend: about(
    'If true, this policy begins no reboot, and cancels a drain that is in progress.',
    flag,
  ),
  periodSeconds: about(
    'The seconds between two checks of whether a node needs a reboot.',
    seconds(300, 1),
  ),
  drainTimeoutSeconds: about(
    'How many seconds the drain of a node may take. After that, the drain is cancelled without a reboot.',
    seconds(900, 10),
  ),
  returnTimeoutSeconds: about(
    'How many seconds a node may take to return from its reboot. After that, the policy becomes unhealthy with the reason NodeNotReturned. No other node is rebooted until the node is back or removed.',
    seconds(900, 30),
  ),
  pauseSeconds: about(
    "How many seconds to wait after one node's reboot has ended before the next node is drained.",
    seconds(120, 0),
  ),
});

const STATUS = object({
  nodes: about('The number of nodes that this policy manages.', int32(0)),
  pending: about(
    "The number of this policy's nodes that need a reboot, including a node that is being drained or rebooted.",
    int32(0),
  ),
  node: about('The node that is being drained or rebooted now.', text(1, 253)),
  conditions: CONDITIONS,
});

export const REBOOT_POLICIES = declareCustomKind({
  name: 'rebootpolicies.skein.io',
  kind: 'RebootPolicy',
  schema: rootSchema(
    'Drains and reboots the nodes that need a reboot, one at a time. A node needs a reboot if it has the file /run/reboot-required, or if dnf reports that it needs one.',
    { spec: orElse({}, SPEC), status: STATUS },
  ),
  columns: [
    HEALTHY_COLUMN,
    { name: 'State', type: 'string', jsonPath: `${HEALTHY_PATH}.reason` },
    { name: 'Nodes', type: 'integer', jsonPath: '.status.nodes' },
    { name: 'Pending', type: 'integer', jsonPath: '.status.pending' },
    { name: 'Current', type: 'string', jsonPath: '.status.node' },
    AGE_COLUMN,
    { name: 'Message', type: 'string', jsonPath: `${HEALTHY_PATH}.message`, priority: 1 },
  ],
});
