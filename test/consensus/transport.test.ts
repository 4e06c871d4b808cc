import t from 'tap';
import { asIndex, asTerm, type Entry, type Message } from '../../raft/types.ts';
import { Transport } from '../../src/consensus/transport.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { MemoryNetwork } from '../support/memory-mesh.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const LINGER_MS = 5;
const ENTRIES_LINGER_MS = 12;

type Append = Extract<Message, { type: 'append' }>;

/** Two transports, and the messages received by the second one. */
function start({ isAwaited = true } = {}) {
  const network = new MemoryNetwork();
  const clock = new VirtualClock();
  const heard: Message[] = [];
  const components = (self: string) => ({
    mesh: network.start(self),
    clock,
    random: seededRandom(1),
    logger: silentLogger,
  });
  const events = { onMessage: () => {}, onUnreachable: () => {} };
  const sender = new Transport({ ...components('a'), isAwaited: () => isAwaited }, events);
  new Transport(components('b'), { ...events, onMessage: (message) => heard.push(message) });
  return { sender, clock, heard };
}

const envelope = { from: 'a', to: 'b', term: asTerm(2) };

function append(commit: number, entries = 0, bytes = 1): Append {
  const [prevIndex, prevTerm] = [asIndex(9), asTerm(2)];
  const entry = (at: number): Entry => ({
    index: asIndex(10 + at),
    term: asTerm(2),
    kind: 'data',
    data: Buffer.alloc(bytes),
  });
  const list = Array.from({ length: entries }, (_, at) => entry(at));
  return {
    type: 'append',
    ...envelope,
    prevIndex,
    prevTerm,
    entries: list,
    commit: asIndex(commit),
  };
}

function answer(index: number, reject = false): Message {
  const hint = { hintIndex: asIndex(0), hintTerm: asTerm(0) };
  return { type: 'append-response', ...envelope, index: asIndex(index), reject, ...hint };
}

/** Waits until everything that is sent without advancing the clock has arrived. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve));
}

const commits = (heard: readonly Message[]) =>
  heard.filter((message) => message.type === 'append').map(({ commit }) => commit);

t.test(
  'transport: a commit index alone leaves with the next message, or when it lingered',
  async (t) => {
    const { sender, clock, heard } = start();
    sender.send(append(8, 1));
    await settle();
    t.strictSame(commits(heard), [8], 'entries leave at once');
    sender.send(append(9));
    await settle();
    t.strictSame(commits(heard), [8]);
    clock.advance(LINGER_MS);
    await settle();
    t.strictSame(commits(heard), [8, 9]);
    sender.send(append(10));
    sender.send({ type: 'heartbeat', ...envelope, commit: asIndex(9), readContext: 0 });
    await settle();
    t.strictSame(commits(heard), [8, 9, 10], 'it goes with whatever leaves');
  },
);

t.test('transport: newer appends replace a lingering commit index', async (t) => {
  const { sender, clock, heard } = start();
  sender.send(append(7));
  sender.send(append(8));
  sender.send(append(9, 1));
  await settle();
  clock.advance(1000);
  await settle();
  t.strictSame(commits(heard), [9]);
});

t.test('transport: lingering messages are sent at once to a peer that waits', async (t) => {
  const { sender, heard } = start();
  sender.send(append(7));
  sender.hurry('b');
  await settle();
  t.strictSame(commits(heard), [7]);
});

t.test('transport: only repeated acknowledgements linger', async (t) => {
  const { sender, clock, heard } = start();
  sender.send(answer(10));
  await settle();
  sender.send(answer(10));
  await settle();
  const seen = () => heard.map((m) => m.type === 'append-response' && [m.index, m.reject]);
  t.strictSame(seen(), [[10, false]]);
  clock.advance(1000);
  await settle();
  t.equal(heard.length, 1, 'it is never worth a packet');
  sender.send({ type: 'heartbeat-response', ...envelope, readContext: 0 });
  await settle();
  t.strictSame(seen(), [[10, false], [10, false], false]);
  sender.send(answer(9, true));
  await settle();
  t.strictSame(seen().at(-1), [9, true]);
  sender.send(answer(11));
  await settle();
  t.strictSame(seen().at(-1), [11, false]);
});

t.test('transport: entries that nobody waits for share a packet in a busy group', async (t) => {
  const { sender, clock, heard } = start({ isAwaited: false });
  sender.send(append(1, 1));
  await settle();
  t.strictSame(commits(heard), [1], 'the first after a pause leaves at once');
  sender.send(append(2, 1));
  sender.send(append(3, 1));
  sender.send(append(4));
  await settle();
  t.strictSame(commits(heard), [1]);
  clock.advance(ENTRIES_LINGER_MS);
  await settle();
  t.strictSame(commits(heard), [1, 2, 3, 4], 'the commit index follows its entries');
  sender.send(append(5, 1));
  await settle();
  sender.send(append(6));
  clock.advance(LINGER_MS);
  await settle();
  t.strictSame(commits(heard).slice(4), [5, 6], 'a single write takes no longer than elsewhere');
});

t.test('transport: lingering entries leave when there is a reason for a packet', async (t) => {
  const reasons: Record<string, (sender: Transport) => void> = {
    'a heartbeat': (sender) =>
      sender.send({ type: 'heartbeat', ...envelope, commit: asIndex(1), readContext: 0 }),
    'a large entry': (sender) => sender.send(append(3, 1, 32 * 1024)),
    'a peer that waits': (sender) => sender.hurry('b'),
  };
  for (const [reason, give] of Object.entries(reasons)) {
    const { sender, heard } = start({ isAwaited: false });
    sender.send(append(1, 1));
    await settle();
    sender.send(append(2, 1));
    give(sender);
    await settle();
    t.strictSame(commits(heard).slice(0, 2), [1, 2], reason);
  }
});

t.test('transport: a commit index follows entries that fill several frames', async (t) => {
  const { sender, heard } = start();
  for (const commit of [1, 2, 3]) sender.send(append(commit, 1, 512 * 1024));
  sender.send(append(4));
  await settle();
  t.strictSame(commits(heard), [1, 2, 3, 4]);
});

t.test('transport: the target of a transfer learns the commit index first', async (t) => {
  const { sender, heard } = start();
  sender.send(append(1, 1));
  sender.send(append(2));
  sender.send({ type: 'timeout-now', ...envelope });
  await settle();
  t.strictSame(
    heard.map(({ type }) => type),
    ['append', 'append', 'timeout-now'],
  );
  t.strictSame(commits(heard).slice(0, 2), [1, 2]);
});
