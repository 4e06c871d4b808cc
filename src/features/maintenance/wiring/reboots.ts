/** Carries the orders and reports of reboots over the mesh. Their code is loaded at its first use. */

import { SkeinError } from '../../../lib/errors.ts';
import { optional, type Shape, withFields } from '../../../lib/shapes.ts';
import { peerOfNode, readMembers } from '../../../membership/members.ts';
import type { CommonCore, NodeContext } from '../../../node/context.ts';
import type { RebootPorts } from '../cluster/reboots/facts.ts';
import type { Rebooter } from '../node/reboots/rebooter.ts';
import type { RebootOrder, RebootReport } from '../protocol/reboots.ts';

const METHOD = 'reboot.order';
const DEADLINE_MS = 10_000;
const TEXT_CHARS_MAX = 500;
const isShortText: Shape = (value) => typeof value === 'string' && value.length <= TEXT_CHARS_MAX;
const ORDER = withFields({ endBoot: optional(isShortText) });
const REPORT = withFields({
  bootId: isShortText,
  isRequired: (value) => typeof value === 'boolean',
  refusal: optional(isShortText),
});

/** The leader's side. */
export function rebootPorts(
  core: NodeContext['core'],
  clock: NodeContext['shared']['clock'],
): RebootPorts {
  return {
    async send(node, order, signal) {
      const peer = peerOfNode(core.store, node);
      const report = await core.mesh.request(peer, METHOD, order, {
        deadlineMs: DEADLINE_MS,
        signal,
      });
      if (REPORT(report)) return report as RebootReport;
      throw new SkeinError('data-damaged', `the report of ${node} is malformed`);
    },
    async observeVoters() {
      const { nodeChaosPorts } = await import('../../chaos/wiring/node-chaos-ports.ts');
      return nodeChaosPorts(core, clock).observeVoters();
    },
  };
}

/** The side of every replica and worker. */
export function serveReboots({
  core,
  shared,
}: Pick<NodeContext<CommonCore>, 'core' | 'shared'>): void {
  let rebooter: Rebooter | undefined;
  core.mesh.serve(METHOD, async (order, from) => {
    if (!readMembers(core.store).some(({ peer }) => peer === from)) {
      throw new SkeinError('not-admitted', 'only a replica may order a reboot');
    }
    if (!ORDER(order)) throw new SkeinError('data-damaged', 'the order is malformed');
    const { Rebooter, THIS_MACHINE } = await import('../node/reboots/rebooter.ts');
    rebooter ??= new Rebooter({ ...shared, machine: THIS_MACHINE });
    return rebooter.obey(order as RebootOrder);
  });
}
