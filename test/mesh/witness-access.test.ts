import { randomBytes } from 'node:crypto';
import t, { type Test } from 'tap';
import { SkeinError } from '../../src/lib/errors.ts';
import { createIdentity } from '../../src/mesh/identity.ts';
import { awaitInvitation, inviteToJoin } from '../../src/mesh/join.ts';
import type { JoinToken } from '../../src/mesh/join-token.ts';
import type { MeshNode } from '../../src/mesh/mesh.ts';
import { pacedClock as clock } from '../support/paced-clock.ts';
import { until } from '../support/until.ts';
import { startNode } from './support.ts';

const within = { deadlineMs: 10_000 };
const METHODS = ['witness.x', 'consensus.levels', 'consensus.control', 'consensus.propose', 'new'];
const FROM_WITNESS = ['witness.x', 'consensus.levels'];
const OPEN_TO_WITNESSES = { senders: ['replica', 'witness'] } as const;
const PROTOCOLS = ['/skein/raft/1', '/skein/raft-snapshot/1', '/skein/worker/x/1', '/skein/new/1'];
const CONSENSUS = ['/skein/raft/1', '/skein/raft-snapshot/1'];

/** A replica and a witness that takes itself for a replica: only the replica's mesh guards. */
async function connect(t: Test, count = 1) {
  const witness = await startNode(t);
  const replicas = await Promise.all(Array.from({ length: count }, () => startNode(t)));
  const all = [witness, ...replicas];
  for (const node of all) {
    for (const method of METHODS) {
      const rules = FROM_WITNESS.includes(method) ? OPEN_TO_WITNESSES : {};
      node.serve(method, async () => 'served', rules);
    }
    for (const protocol of PROTOCOLS) node.handle(protocol, (one) => one.send(Uint8Array.of(1)));
    const members = new Map(all.map((one) => [one.self, one.addresses()]));
    node.admit(members, new Set(node === witness ? [] : [witness.self]));
  }
  await until(() => all.every((node) => node.peers().filter((p) => p.connected).length === count));
  return { witness, replicas: replicas as [MeshNode, ...MeshNode[]] };
}

async function openTo(from: MeshNode, { self }: MeshNode): Promise<string[]> {
  const use = async (name: string) => {
    if (!name.startsWith('/')) return from.request(self, name, null, within);
    const stream = await from.openStream(self, name, within);
    if ((await stream.frames[Symbol.asyncIterator]().next()).done) throw new Error('no answer');
  };
  const names = [...METHODS, ...PROTOCOLS];
  const outcomes = await Promise.allSettled(names.map(use));
  return names.filter((_, at) => outcomes[at]?.status === 'fulfilled');
}

t.test('witness access: only what consensus needs passes, in either direction', async (t) => {
  const { witness, replicas } = await connect(t);
  const [replica] = replicas;
  t.match(replica.peers(), [{ peer: witness.self, witness: true }]);
  t.strictSame(await openTo(witness, replica), [...FROM_WITNESS, ...CONSENSUS]);
  t.strictSame(await openTo(replica, witness), [
    ...FROM_WITNESS,
    'consensus.control',
    ...CONSENSUS,
  ]);
});

t.test('witness access: a witness neither hears nor spreads gossip', async (t) => {
  const { witness, replicas } = await connect(t, 2);
  const all = [witness, ...replicas];
  const heard = new Set<string>();
  for (const [at, node] of all.entries()) {
    node.subscribe('news', ([from]) => heard.add(`${from} to ${at}`));
  }
  const rounds = new Set<number | undefined>();
  replicas[0].subscribe('news', ([, round]) => rounds.add(round));
  let round = 0;
  await until(() => {
    round++;
    for (const [at, node] of all.entries()) node.publish('news', Uint8Array.of(at, round));
    return heard.size >= 2 && rounds.size >= 5;
  });
  t.strictSame([...heard].sort(), ['1 to 2', '2 to 1']);
});

t.test('invitation: a newcomer that cannot dial joins when a member dials it', async (t) => {
  const member = await startNode(t, { listen: [] });
  const [stranger, newcomer] = [await startNode(t), await startNode(t)];
  const addresses = [`/ip4/127.0.0.1/tcp/1/p2p/${member.self}`];
  const token: JoinToken = { id: 'a', caHash: randomBytes(32), secret: randomBytes(32), addresses };
  const waiting = { ...within, clock, signal: new AbortController().signal };
  const invite = (from: MeshNode, secret: Uint8Array, accept: (body: unknown) => unknown) =>
    inviteToJoin(
      from,
      { peer: newcomer.self, addresses: newcomer.addresses() },
      { ...within, clock, verify: () => secret, accept: async (body) => accept(body) },
    );

  const granted = awaitInvitation(newcomer, token, 'request', waiting);
  await t.rejects(invite(stranger, randomBytes(32), () => t.fail('it learned the request')));
  await invite(member, token.secret, (request) => `grant for ${request}`);
  t.equal(await granted, 'grant for request', 'a caller without the secret did not end the wait');

  const refused = t.rejects(awaitInvitation(newcomer, token, 'request', waiting), /name is taken/);
  await invite(member, token.secret, () => {
    throw new SkeinError('not-admitted', 'the name is taken');
  });
  await refused;

  const absent = { peer: (await createIdentity()).id, addresses: ['/ip4/127.0.0.1/tcp/1'] };
  const serving = { ...within, clock, verify: () => undefined, accept: async () => ({}) };
  await t.rejects(inviteToJoin(member, absent, serving), { code: 'peer-unreachable' });
});
