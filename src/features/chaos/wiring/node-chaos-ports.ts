/** What the controller of NodeChaos learns from consensus and the mesh. */

import { STATUS_METHOD } from '../../../consensus/types.ts';
import { trustBundle } from '../../../encryption/key-set.ts';
import { sleep } from '../../../lib/async.ts';
import type { Clock } from '../../../lib/clock.ts';
import { readAllNodes, readMembers } from '../../../membership/members.ts';
import { readWitnesses, witnessAddresses } from '../../../membership/witness-records.ts';
import type { NodeContext } from '../../../node/context.ts';
import type { NodeChaosPorts } from '../cluster/nodes/ports.ts';

type Core = Pick<NodeContext['core'], 'consensus' | 'mesh' | 'store' | 'keyring'>;

const ANSWER_DEADLINE_MS = 1500;
const POLL_MS = 20;

export function nodeChaosPorts(
  { consensus, mesh, store, keyring }: Core,
  clock: Clock,
): NodeChaosPorts {
  const nameOf = (peer: string): string =>
    [...readMembers(store), ...readWitnesses(store)].find((one) => one.peer === peer)?.node ?? peer;
  const matchOf = (peer: string): number =>
    consensus.status().progress.find(({ node }) => node === peer)?.match ?? 0;
  return {
    async observeVoters() {
      const { nodeId, commit, confState } = consensus.status();
      const groups = [confState.voters, confState.votersOutgoing].filter(
        ({ length }) => length > 0,
      );
      const others = [...new Set(groups.flat())].filter((peer) => peer !== nodeId);
      const untilMs = clock.monotonicMs() + ANSWER_DEADLINE_MS;
      const follows = async (peer: string): Promise<boolean> => {
        const asked = mesh.request(peer, STATUS_METHOD, {}, { deadlineMs: ANSWER_DEADLINE_MS });
        if (!(await asked.catch(() => false))) return false;
        // One that still needs a snapshot, or whose disk hangs, answers but acknowledges no write.
        while (matchOf(peer) < commit && clock.monotonicMs() < untilMs) await sleep(POLL_MS, clock);
        return matchOf(peer) >= commit;
      };
      const answers = await Promise.all(others.map(follows));
      return {
        leader: nameOf(nodeId),
        groups: groups.map((group) => group.map(nameOf)),
        down: others.filter((_, at) => !answers[at]).map(nameOf),
      };
    },
    members: () => [
      ...readAllNodes(store).map((one) => ({ name: one.node, addresses: ipsOf(one.addresses) })),
      ...readWitnesses(store).map((one) => ({
        name: one.node,
        addresses: ipsOf(witnessAddresses(one)),
      })),
    ],
    apiServers: () => readMembers(store).map(({ api }) => api),
    authorityPem: () => trustBundle(keyring.keys),
  };
}

/** An address through a relay begins with the relay's. */
function ipsOf(multiaddrs: readonly string[]): string[] {
  const direct = multiaddrs.filter((address) => !address.includes('/p2p-circuit'));
  return direct.flatMap((address) => /^\/ip[46]\/([^/]+)/.exec(address)?.[1] ?? []);
}
