/** Composes the product in a simulated process: a replica like `src/node` does, or a witness. */

import type {
  ConsensusComponents,
  ConsensusOptions,
} from '../../../src/consensus/consensus-options.ts';
import type { LocalMachine } from '../../../src/consensus/relay/machine-server.ts';
import type { Storage } from '../../../src/consensus/storage.ts';
import type { Consensus } from '../../../src/consensus/types.ts';
import type { LevelRange } from '../../../src/consensus/versions.ts';
import type { Witness } from '../../../src/consensus/witness/witness.ts';
import type { Keyring } from '../../../src/encryption/keyring.ts';
import type { StoreState } from '../../../src/store/state.ts';
import type { Store } from '../../../src/store/types.ts';
import type { Checkers } from '../checkers/checkers.ts';
import type { SwarmOptions } from '../world/swarm.ts';
import type { World } from '../world/world.ts';
import type { SimMesh } from './mesh.ts';
import { type Keepers, keepSecrets } from './secrets.ts';
import { threadPorts } from './thread-ports.ts';

export type BootComponents = Required<
  Pick<ConsensusComponents, 'clock' | 'random' | 'logger' | 'createCore'>
> & {
  readonly world: World;
  readonly options: SwarmOptions;
  readonly checkers: Checkers;
  readonly mesh: SimMesh;
  /** The feature levels that this release supports. */
  readonly levels: { readonly understood: LevelRange; readonly product: string };
  readonly openStorage: () => Storage;
  /** Delivers a message between the threads, in a turn of the process. */
  readonly turn: (action: () => void) => void;
  /** Ends the process. */
  readonly fail: (error: unknown) => void;
};

export type Replica = {
  readonly state: StoreState;
  /** `state`, observed. */
  readonly machine: LocalMachine;
  /** Undefined without encryption at rest. */
  readonly keyring: Keyring | undefined;
  readonly clientId: string;
};

/** The services of a started replica; the keepers only with encryption at rest. */
export type Services = Partial<Keepers> & { readonly consensus: Consensus; readonly store: Store };

/** The keys for witnesses in a run without a keyring. */
const FIXED_WITNESS_KEYS: readonly Uint8Array[] = [Buffer.alloc(32, 1)];

export function bootWitness(boot: BootComponents): Promise<Witness> {
  return boot.world.product.createWitness(componentsOf(boot), optionsOf(boot));
}

/** Consensus and store talk like two threads. */
export async function bootReplica(boot: BootComponents, replica: Replica): Promise<Services> {
  const { world, options, checkers, clock, random, mesh, turn, fail } = boot;
  const { state, keyring, clientId } = replica;
  const { product } = world;
  const lagMs = options.threadLagMs;
  const [near, far] = threadPorts({ world, product, clock, random: random.fork(), lagMs, turn });
  const beyond = new product.ThreadCalls(far, fail);
  let witnessKeys = keyring === undefined ? FIXED_WITNESS_KEYS : [];
  const start = async () => {
    const machine = new product.MachineRelay(beyond, clock);
    const member = await product.createConsensus(
      {
        ...componentsOf(boot),
        stateMachine: machine,
        witnessKeys: () => witnessKeys,
      },
      {
        ...optionsOf(boot),
        reads: options.reads,
        membership: { ...options.autopilot, unfit: () => world.unfit },
      },
    );
    product.relayConsensus(member, beyond, machine);
  };
  const consensus = await product.startRelayedConsensus(
    {
      clock,
      nodeId: mesh.self,
      stateMachine: replica.machine,
      onError: fail,
      calls: new product.ThreadCalls(near, fail),
    },
    start,
  );
  const store = product.createReplicatedStore(
    {
      state,
      consensus: {
        propose: async (data, how) => {
          const name = checkers.proposals.proposed(data);
          const outcome = await consensus.propose(data, how);
          if (outcome.kind === 'dropped') checkers.proposals.dropped(name);
          if (outcome.kind === 'applied') {
            checkers.proposals.applied(name, outcome.index, outcome.result);
          }
          return outcome;
        },
        readBarrier: (how) => consensus.readBarrier(how),
        diskSilence: () => consensus.diskSilence(),
      },
      clock,
      random,
    },
    { clientId },
  );
  if (keyring === undefined) return { consensus, store };
  const parts = { product, checkers, consensus, store, clock, random, log: boot.logger };
  const keepers = keepSecrets({ ...parts, keyring, mesh, state });
  if (options.witnesses.enabled) {
    product.followWitnessKeys(state, keyring, (keys) => {
      const [before] = witnessKeys;
      if (before && Buffer.compare(before, keys[0] ?? before) !== 0)
        world.count('witness key changed');
      witnessKeys = keys;
    });
  }
  return { consensus, store, ...keepers };
}

function componentsOf({ mesh, clock, random, logger, createCore, openStorage }: BootComponents) {
  return { mesh, storage: openStorage(), clock, random, logger, createCore };
}

function optionsOf({ options, levels, fail }: BootComponents): ConsensusOptions {
  const { tickMs, electionTicks, heartbeatTicks, snapshotEntries, trailingEntries } = options;
  return {
    tickMs,
    electionTicks,
    heartbeatTicks,
    diskStallMs: 1_000,
    applyStallMs: 1_000,
    levels: { ...levels, raiseAfterMs: options.releases.raiseAfterMs },
    snapshots: { snapshotEntries, trailingEntries },
    snapshotTransfer: { stallMs: 2_000 },
    onFatal: fail,
  };
}
