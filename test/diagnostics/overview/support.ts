/** A node's real answers, on a replica of the test and with a consensus that the test dictates. */

import type { Client } from '../../../src/client/types.ts';
import type { ConsensusStatus } from '../../../src/consensus/types.ts';
import type { ContainerStreams } from '../../../src/contracts/container-streams.ts';
import type { LastLines } from '../../../src/contracts/last-lines.ts';
import type { NodeStatusReport } from '../../../src/control/types.ts';
import { createAnswers } from '../../../src/diagnostics/answers.ts';
import { SharedJournal } from '../../../src/diagnostics/journal/shared-journal.ts';
import type { Answers } from '../../../src/diagnostics/types.ts';
import { type Clock, systemClock } from '../../../src/lib/clock.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import type { Deployment } from '../../../src/resources/generated/kinds.ts';
import { WHY } from '../../support/features.ts';
import { withInbox } from '../../support/inbox.ts';
import { MemoryNetwork } from '../../support/memory-mesh.ts';

const VOTERS = ['a', 'b', 'c'];

/** The node a of three voters; b leads, and c lags by 7 entries. */
export class FakeMember {
  readonly journal: SharedJournal;
  lost: readonly string[] = [];
  /** The replicas that have every image. */
  nodesWithImages = ['a', 'b'];
  /** Only a and b are members, and a is a learner. */
  isPair = false;
  witnesses: NodeStatusReport['witnesses'];
  health: NodeStatusReport['health'] = [];
  /** Null stands for no answer. */
  healthOfB: NodeStatusReport['health'] | null = [];
  streams: ContainerStreams | undefined;
  lastLines: LastLines = async () => ({ quotes: [], unasked: [] });
  readonly #network = new MemoryNetwork();
  readonly #mesh = this.#network.start('a');
  /** For a test that serves further methods. */
  readonly meshes = { a: this.#mesh, b: this.#network.start('b') };
  readonly #clock: Clock;

  constructor(clock: Clock = systemClock) {
    this.#clock = clock;
    this.journal = new SharedJournal({ ...withInbox(this.#mesh), clock, random: seededRandom(1) });
    const { b } = this.meshes;
    b.serve('node.paths', async () => ({
      mesh: [
        {
          peer: 'c',
          via: 'a',
          reason: 'TCP 192.168.1.3:7946: the connection times out',
          roundTripMs: 31,
        },
      ],
      pods: [{ node: 'c', transport: 'wireguard', roundTripMs: 12 }],
    }));
    this.#network.start('c').serve('node.health', async () => []);
    b.serve('node.health', async () => this.healthOfB);
    b.serve('consensus.status', async () => ({
      commit: 100,
      progress: VOTERS.map((node) => ({ node, match: node === 'c' ? 93 : 100 })),
    }));
  }

  answers(client: Client, store: { revision(): number }): Answers {
    const consensus = { status: () => ({ commit: 0, progress: [] }) as unknown as ConsensusStatus };
    return createAnswers(
      {
        client,
        store,
        consensus,
        mesh: this.#mesh,
        journal: this.journal,
        clock: this.#clock,
        network: { clusterCidrs: [], serviceCidrs: [], networkPolicy: true },
        apiAddress: () => undefined,
        linkOf: () => ({ apiPort: 6443, isMetered: false }),
        replacement: { defaultTolerationSeconds: 300, standIns: true },
        imageOffers: async () => this.nodesWithImages.map((node) => ({ node, isHandmade: false })),
        streamsFor: () => this.streams,
        lastLines: (query) => this.lastLines(query),
        status: () => this.#status(),
      },
      WHY,
    );
  }

  #status(): NodeStatusReport {
    const quorum = this.lost.length < 2;
    const members = VOTERS.slice(0, this.isPair ? 2 : 3).map((node) => ({
      role: this.isPair && node === 'a' ? 'learner' : 'voter',
      node,
      peer: node,
      ready: 'True',
      version: '0.3.0',
      addresses: [],
      connected: !this.lost.includes(node),
    }));
    const leader = quorum ? { node: 'b', peer: 'b' } : undefined;
    const { health, witnesses } = this;
    return {
      node: 'a',
      peer: 'a',
      clusterId: 'test',
      term: 4,
      quorum,
      leader,
      members,
      witnesses,
      health,
      store: { objects: 0 },
    } as never;
  }
}

/** A Deployment of two pods. */
export function deployment(name: string, image: string, nodeSelector = {}): Deployment {
  const labels = { app: name };
  const spec = { nodeSelector, containers: [{ name: 'main', image }] };
  return {
    metadata: { name, namespace: 'default' },
    spec: {
      replicas: 2,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec },
    },
  };
}
