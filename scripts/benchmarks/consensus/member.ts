/**
 * One Skein member of the benchmark's group: the mesh, consensus and store of a node, without the
 * layers above them. Its only argument is a MemberConfig as JSON. The first of `members` founds the
 * group and adds the others.
 */

import type { Consensus } from '../../../src/consensus/types.ts';
import { systemClock as clock } from '../../../src/lib/clock.ts';
import { createLogger } from '../../../src/lib/logger.ts';
import { entropyRandom } from '../../../src/lib/random.ts';
import { startConsensusThread } from '../../../src/node/consensus-thread.ts';
import { createReplicatedStore } from '../../../src/store/replicated-store.ts';
import { StoreState } from '../../../src/store/state.ts';
import { serveKv } from './kv-server.ts';

export type MemberConfig = {
  readonly host: string;
  readonly meshPort: number;
  readonly kvPort: number;
  /** File of the member's key. */
  readonly identity: string;
  /** Peer ids and multiaddrs of the group, the founder first. */
  readonly members: readonly (readonly [peer: string, address: string])[];
  readonly directory: string;
  /** Whether to found the group if the storage is empty. */
  readonly founder: boolean;
  /** Takes no snapshots, so that the log grows. */
  readonly keepLog: boolean;
  readonly reads: 'quorum' | 'lease';
};

const PAUSE_MS = 50;
const CLUSTER_ID = 'bench';
const NEVER = { snapshotEntries: Number.MAX_SAFE_INTEGER, snapshotBytes: Number.MAX_SAFE_INTEGER };

const config = JSON.parse(process.argv[2] ?? '{}') as MemberConfig;
const logger = createLogger('warn');
const random = entropyRandom();
const thread = startConsensusThread({ log: logger, logLevel: 'warn' });
void thread.failed.then((error) => {
  logger.error({ error }, 'the member cannot go on');
  process.exit(1);
});
const mesh = await thread.startMesh({
  identity: config.identity,
  listen: [`/ip4/${config.host}/tcp/${config.meshPort}`],
});
mesh.admit(new Map(config.members.map(([peer, address]) => [peer, [address]])));
const state = new StoreState({ logger });
const consensus = await thread.startConsensus(mesh, state, {
  root: config.directory,
  directory: config.directory,
  clusterId: CLUSTER_ID,
  product: 'bench',
  bootstrap: config.founder,
  reads: config.reads,
  snapshots: config.keepLog ? NEVER : {},
});
const store = createReplicatedStore({ state, consensus, clock, random });
const numberOf = (peer: string | undefined): number =>
  config.members.findIndex(([member]) => member === peer) + 1;
await serveKv({ store, status }, config.host, config.kvPort);
if (config.founder) await addOthers(consensus);

/**
 * Reports no leader (0) until all members are voters, so that the benchmark waits for the whole
 * group.
 */
function status(): { member: number; leader: number } {
  const { nodeId, leader, confState } = consensus.status();
  const complete =
    confState.voters.length === config.members.length && confState.votersOutgoing.length === 0;
  return { member: numberOf(nodeId), leader: complete ? numberOf(leader) : 0 };
}

async function addOthers(group: Consensus): Promise<void> {
  for (const [peer] of config.members) {
    const { voters, learners } = group.status().confState;
    if (peer === group.nodeId || voters.includes(peer) || learners.includes(peer)) continue;
    await group.addMember(peer).catch((error: unknown) => {
      logger.warn({ error, peer }, 'a member could not be added yet');
    });
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}
