/**
 * Ends the proxy's connections to the pods of a dead host. A request that was written to a pooled
 * connection would otherwise wait for its timeout; after a reset it goes to another endpoint.
 * TCP_USER_TIMEOUT is no remedy: it would also cut uploads that a backend reads slowly.
 */

import { formatRange, parseRange } from '../../../src/lib/ip.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';
import { isHostUp } from '../../common/host-state.ts';

/**
 * Takes the nodes that this node cannot reach, and returns the pod ranges of those whose host the
 * leader also considers down.
 */
export function deadRanges(outOfReach: readonly Node[]): string[] {
  return outOfReach
    .filter((node) => !isHostUp(node))
    .flatMap(({ spec }) => (spec?.podCIDRs ?? []).flatMap((cidr) => parseRange(cidr) ?? []))
    .map(formatRange);
}

/** Resets the host's own TCP connections to a range. Pods' connections are in other namespaces. */
export async function resetConnections(cidr: string): Promise<void> {
  await runCommand('ss', ['--kill', '--tcp', '--numeric', 'dst', cidr]);
}
