/** A follower's forwarder and a leader's server, on the in-memory mesh, without a Raft core. */

import t, { type Test } from 'tap';
import { asIndex, asTerm } from '../../../raft/types.ts';
import type { Attempt, Outcome } from '../../../src/consensus/proposals/attempt.ts';
import { PROPOSE, serveRequest } from '../../../src/consensus/proposals/by-request.ts';
import { Forwarder } from '../../../src/consensus/proposals/forwarder.ts';
import { Placements } from '../../../src/consensus/proposals/placements.ts';
import { type Host, ProposalServer } from '../../../src/consensus/proposals/server.ts';
import { PROPOSALS_PROTOCOL } from '../../../src/consensus/proposals/wire.ts';
import { encode } from '../../../src/lib/codec.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import type { Mesh } from '../../../src/mesh/types.ts';
import { inboxOn } from '../../support/inbox.ts';
import { MemoryNetwork } from '../../support/memory-mesh.ts';
import { pacedClock as clock } from '../../support/paced-clock.ts';
import { until } from '../../support/until.ts';

const TERM = asTerm(2);

/** `isOld`: the leader is of a release that takes proposals only as requests. */
function setUp(t: Test, { isOld = false } = {}) {
  const network = new MemoryNetwork();
  const [leader, follower] = [network.start('leader'), network.start('follower')];
  /** The leader's log; the first entry has index 1. */
  const log: Attempt[] = [];
  const hurried: string[] = [];
  const host: Host = {
    clock,
    append: (attempt) => ({ index: asIndex(log.push(attempt)), term: TERM }),
    withResult: async (outcome) => ({ ...outcome, result: "the leader's" }),
    onServing: () => {},
    hurry: (peer) => hurried.push(peer),
  };
  const servers: ProposalServer[] = [];
  inboxOn(leader).serve(PROPOSE, (body, from) => serveRequest(host, body, from));
  leader.handle(PROPOSALS_PROTOCOL, (stream) => {
    const server = new ProposalServer(host, stream);
    servers.push(server);
    return server.serve();
  });
  const mesh: Pick<Mesh, 'openStream' | 'request'> = {
    request: (...args) => follower.request(...args),
    openStream: (...args) =>
      isOld
        ? Promise.reject(new SkeinError('remote-failed', 'the protocol is not served'))
        : follower.openStream(...args),
  };
  const placements = new Placements(asIndex(0));
  const forwarder = new Forwarder({ mesh, clock, placements }, 'leader');
  t.teardown(() => forwarder.stop('the test has ended'));
  /** Forwards a proposal, and returns the list that collects its outcomes. */
  const forward = (data = Buffer.of(1), deadlineMs = 60_000): Outcome[] => {
    const outcomes: Outcome[] = [];
    const endMs = clock.monotonicMs() + deadlineMs;
    forwarder.forward({ data, endMs, settle: (outcome) => outcomes.push(outcome) });
    return outcomes;
  };
  const applyAtLeader = (index: number) =>
    log[index - 1]?.settle({ kind: 'applied', index: asIndex(index), result: undefined });
  const applyHere = (index: number) =>
    placements.applied(
      { index: asIndex(index), term: TERM, kind: 'data', data: Buffer.of() },
      'own',
    );
  const parts = { network, follower, log, hurried, servers, placements, forwarder };
  return { ...parts, forward, applyAtLeader, applyHere };
}

const kinds = (outcomes: readonly Outcome[]) => outcomes.map(({ kind }) => kind);

t.test(
  'forwarding: the result is that of the local apply, whatever the leader applies',
  async (t) => {
    const { forward, placements, applyHere, applyAtLeader, hurried } = setUp(t);
    const [first, second] = [forward(), forward()];
    await until(() => placements.size === 2, 'both indexes are known');
    applyHere(1);
    t.strictSame([first, second], [[{ kind: 'applied', index: 1, result: 'own' }], []]);
    applyAtLeader(2);
    t.strictSame(hurried, ['follower'], 'the commit index does not linger');
  },
);

t.test('forwarding: the leader sends only the results that the follower cannot have', async (t) => {
  const { forward, placements, applyHere, applyAtLeader, servers } = setUp(t);
  const [stored, missing] = [forward(), forward()];
  await until(() => placements.size === 2, 'both indexes are known');
  applyAtLeader(1);
  applyAtLeader(2);
  servers[0]?.sendMissingResults(asIndex(1));
  await until(() => missing.length > 0, "the leader's result");
  t.strictSame(stored, []);
  applyHere(1);
  applyHere(2);
  t.strictSame(stored, [{ kind: 'applied', index: 1, result: 'own' }]);
  t.strictSame(missing, [{ kind: 'applied', index: 2, result: "the leader's" }], 'only once');
});

t.test('forwarding: a lost stream leaves its proposals unknown, and not later ones', async (t) => {
  const { forward, placements, applyHere, servers } = setUp(t);
  const lost = forward();
  await until(() => placements.size === 1, 'the index is known');
  servers[0]?.stop();
  await until(() => lost.length > 0, 'the end of the stream');
  // The first proposal of the new stream has the same number as the lost one.
  const later = forward();
  await until(() => placements.size === 2, 'a new stream');
  applyHere(1);
  t.strictSame([kinds(lost), later], [['unknown'], []]);
  applyHere(2);
  t.match(later, [{ kind: 'applied', index: 2 }]);
});

t.test('forwarding: frames that change places do not exchange their results', async (t) => {
  const { forward, follower, log, placements, applyHere } = setUp(t);
  const frames: Uint8Array[] = [];
  const openStream = follower.openStream.bind(follower);
  follower.openStream = async (...args) => {
    const stream = await openStream(...args);
    const write = stream.write.bind(stream);
    stream.write = (frame) => frames.unshift(frame) < 2 || frames.every(write);
    return stream;
  };
  const first = forward(Buffer.of(1));
  await until(() => frames.length === 1, 'the first frame');
  const second = forward(Buffer.of(2));
  await until(() => placements.size === 2, 'both indexes are known');
  t.strictSame(log[0]?.data[0], 2, 'the second proposal has the first index');
  applyHere(1);
  t.strictSame([kinds(first), kinds(second)], [[], ['applied']]);
});

t.test('forwarding: a proposal that never left is refused', async (t) => {
  const { forward, network, log } = setUp(t);
  network.cut(['leader'], ['follower'], { notice: true });
  const outcomes = forward();
  await until(() => outcomes.length > 0, 'an outcome');
  t.strictSame([kinds(outcomes), log], [['refused'], []]);
});

t.test('forwarding: a silent leader leaves a proposal unknown at its deadline', async (t) => {
  const { forward, network, placements } = setUp(t);
  const patient = forward();
  await until(() => placements.size === 1, 'the stream is open');
  network.cut(['leader'], ['follower']);
  const hasty = forward(Buffer.of(1), 50);
  await until(() => hasty.length > 0, 'the deadline');
  t.strictSame([kinds(hasty), patient], [['unknown'], []]);
});

t.test('forwarding: more than a stream takes at once arrives whole and in order', async (t) => {
  const { forward, log } = setUp(t);
  for (let at = 0; at < 80; at++) forward(Buffer.alloc(600_000, at));
  await until(() => log.length === 80, 'all proposals');
  t.strictSame(
    log.map(({ data }) => data[0]),
    Array.from({ length: 80 }, (_, at) => at),
  );
});

t.test('forwarding: a leader of an earlier release gets requests', async (t) => {
  const { forward, log, applyAtLeader, servers } = setUp(t, { isOld: true });
  const outcomes = forward();
  await until(() => log.length === 1, 'the request');
  applyAtLeader(1);
  await until(() => outcomes.length > 0, 'its answer');
  t.strictSame(outcomes, [{ kind: 'applied', index: 1, result: "the leader's" }]);
  t.strictSame(servers, []);
});

t.test('forwarding: a malformed frame ends the stream, and appends nothing', async (t) => {
  const { follower, log } = setUp(t);
  const tooMany = Array.from({ length: 257 }, () => Buffer.of(1));
  const malformed = [
    [0, 1000, ['text']],
    [0, 1000, tooMany],
    [-1, 1000, [Buffer.of(1)]],
  ];
  for (const frame of [Buffer.of(0xc1), ...malformed.map(encode)]) {
    const stream = await follower.openStream('leader', PROPOSALS_PROTOCOL, { deadlineMs: 5000 });
    stream.write(frame);
    await t.rejects(stream.receive(() => t.fail('an answer')));
  }
  t.strictSame(log, []);
});
