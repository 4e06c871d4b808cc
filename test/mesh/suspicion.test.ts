import t, { type Test } from 'tap';
import { sleep } from '../../src/lib/async.ts';
import type { MeshNode } from '../../src/mesh/mesh.ts';
import type { PeerEvent } from '../../src/mesh/types.ts';
import { pacedClock } from '../support/paced-clock.ts';
import { until } from '../support/until.ts';
import { portOf, startNode, startRelay } from './support.ts';

/** A link of the metered learner that is not the leader's is probed after 12 s of silence. */
const limits = { heartbeatMs: 100, silenceMs: 500 };
const IDLE_MS = 12_000;

const linksOf = (node: MeshNode) => node.peers().filter(({ connected }) => connected).length;

/** `first` leads, `second` is metered, and `victim` reaches both through a relay. */
async function startTrio(t: Test) {
  const start = (metered = false) => startNode(t, { limits, metered });
  const [first, second, victim] = await Promise.all([start(), start(true), start()]);
  const nodes = [first, second, victim];
  const relay = await startRelay(t, portOf(victim));
  const relayed = [victim.self, [`/ip4/127.0.0.1/tcp/${relay.port}`]] as const;
  victim.admit(new Map([first, second].map(({ self }) => [self, []])));
  for (const node of [first, second]) node.admit(new Map([relayed]));
  await until(() => linksOf(victim) === 2);
  first.admit(new Map([relayed, [second.self, second.addresses()] as const]));
  second.admit(new Map([relayed, [first.self, first.addresses()] as const]));
  await until(() => nodes.every((node) => linksOf(node) === 2));
  for (const node of nodes) node.followRoles({ leader: first.self, voters: [first.self] });
  // Unanswered data of the address exchange would have the links probed.
  await sleep(limits.silenceMs, pacedClock);
  return { first, second, victim, relay };
}

/** Resolves with the silence after which `node` closes its link with `other`. */
async function silenceOf(node: MeshNode, other: MeshNode): Promise<number> {
  let lost: PeerEvent | undefined;
  node.onPeer((event) => {
    if (event.kind === 'disconnected' && event.peer === other.self) lost ??= event;
  });
  await until(() => lost !== undefined);
  return lost?.silentMs ?? Infinity;
}

t.test('suspicion: the leader tells the others whom it has lost to silence', async (t) => {
  const { first, second, victim, relay } = await startTrio(t);
  t.equal(first.peers().find(({ metered }) => metered)?.peer, second.self);
  relay.silent = true;
  await victim.stop();
  t.ok((await silenceOf(second, victim)) < IDLE_MS);
});

t.test('suspicion: a node that loses the leader checks its other links', async (t) => {
  const { first, second, victim, relay } = await startTrio(t);
  relay.silent = true;
  await Promise.all([first.stop(), second.stop()]);
  t.ok((await silenceOf(victim, second)) < IDLE_MS);
});
