import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import t, { type Test } from 'tap';
import { asIndex, asTerm } from '../../raft/types.ts';
import { MachineRelay } from '../../src/consensus/relay/machine-relay.ts';
import { type LocalMachine, MachineServer } from '../../src/consensus/relay/machine-server.ts';
import type { ChunkOptions, CommittedEntry } from '../../src/consensus/types.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { ThreadCalls } from '../../src/lib/event-loop/thread-calls.ts';
import { connectedPorts } from '../support/connected-ports.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

/**
 * A state machine that is a list of texts, and throws at an empty one. `refusal`: the error of a
 * restore at its second chunk.
 */
class Texts implements LocalMachine {
  readonly texts: string[] = [];
  refusal: SkeinError | undefined;

  apply(entries: readonly CommittedEntry[]): readonly unknown[] {
    return entries.map(({ data }) => {
      if (data.length === 0) throw new SkeinError('version-unsupported', 'a later format');
      return this.texts.push(Buffer.from(data).toString());
    });
  }

  snapshot() {
    const view = [...this.texts];
    const chunks = async function* ({ overwrite = false }: ChunkOptions = {}) {
      if (!overwrite) throw new Error('a large state would leave its own size as garbage');
      const buffer = Buffer.alloc(64);
      for (const text of view) yield buffer.subarray(0, buffer.write(text));
    };
    return { chunks, release: () => {} };
  }

  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const restored: string[] = [];
    // Ends without calling `return` on the stream, as nested readers do.
    const stream = chunks[Symbol.asyncIterator]();
    for (let step = await stream.next(); !step.done; step = await stream.next()) {
      if (this.refusal !== undefined && restored.length === 1) throw this.refusal;
      restored.push(Buffer.from(step.value).toString());
    }
    this.texts.splice(0, this.texts.length, ...restored);
  }
}

function connect(t: Test, stored?: ConstructorParameters<typeof MachineRelay>[2]) {
  const onError = (error: unknown) => {
    throw error;
  };
  const [near, far] = connectedPorts();
  const calls = new ThreadCalls(near, onError);
  const state = new Texts();
  const server = new MachineServer(calls, state, () => {});
  t.teardown(() => calls.end());
  const clock = new VirtualClock();
  const beyond = new ThreadCalls(far, onError);
  const relay = new MachineRelay(beyond, clock, stored);
  /** Resolves when the state's thread has handled all that was sent; it sends held pages too. */
  const arrived = () => beyond.call('echo', []);
  calls.serve('echo', () => null);
  return { state, server, clock, calls, beyond, relay, arrived };
}

const entry = (index: number) => ({
  index: asIndex(index),
  term: asTerm(1),
  data: Buffer.from(`text ${index}`),
});

async function* of(...texts: readonly string[]): AsyncGenerator<Uint8Array> {
  for (const text of texts) yield Buffer.from(text);
}

async function read(chunks: AsyncIterable<Uint8Array>): Promise<string[]> {
  const texts: string[] = [];
  for await (const chunk of chunks) texts.push(Buffer.from(chunk).toString());
  return texts;
}

t.test('machine relay: a snapshot contains exactly the entries applied before it', async (t) => {
  const { relay } = connect(t);
  await relay.apply([entry(1), entry(2)]);
  const source = relay.snapshot();
  await relay.apply([entry(3)]);
  t.strictSame(await read(source.chunks()), ['text 1', 'text 2']);
  source.release();
});

t.test('machine relay: the data of a recent entry is freed when the log drops it', async (t) => {
  const { relay } = connect(t, { take: () => ({ length: 6, bytes: () => Buffer.alloc(6) }) });
  const log = [entry(1)];
  const [data] = log.map((one) => new WeakRef(one.data));
  await relay.apply(log.splice(0), () => t.fail('a recent entry stays in the log with its data'));
  await nextTurn();
  collect();
  t.equal(data?.deref(), undefined);
  t.equal(await relay.resultAt(asIndex(1)), 1, 'while the relay is in use');
});

t.test('machine relay: pages need no answer until the window is full', async (t) => {
  const { relay, state, arrived } = connect(t);
  let index = 0;
  let sent: unknown;
  do sent = relay.apply([entry(++index)]);
  while (!(sent instanceof Promise) && index < 10_000);
  t.equal(index, 257, 'the first page that waits');
  await sent;
  await arrived();
  t.equal(state.texts.length, 257);
  const large = { ...entry(258), data: Buffer.alloc(2 ** 20, 'x') };
  await relay.apply([large]);
  const next = relay.apply([entry(259)]);
  t.type(next, Promise, 'one large entry fills the window too');
  await next;
});

t.test('machine relay: in a busy group, pages that nobody waits for go together', async (t) => {
  const { relay, state, clock, calls, beyond } = connect(t);
  let awaited = 0;
  relay.hurryIf((index) => index <= awaited);
  // An answer from the state's thread comes after all that was sent there, and sends nothing back.
  const applied = async () => {
    await nextTurn();
    const { promise, resolve } = Promise.withResolvers<unknown>();
    beyond.listen('mark', resolve);
    calls.tell('mark');
    await promise;
    await nextTurn();
    return state.texts.length;
  };
  void relay.apply([entry(1)]);
  t.equal(await applied(), 1, 'the first page after a pause goes at once');
  void relay.apply([entry(2)]);
  clock.advance(9);
  void relay.apply([entry(3)]);
  t.equal(await applied(), 1);
  clock.advance(1);
  t.equal(await applied(), 3, '10 ms after the first page that waited');
  awaited = 4;
  void relay.apply([entry(4)]);
  t.equal(await applied(), 4, 'a page that is awaited goes at once');
});

t.test('machine relay: only recent results are kept, and no other is given instead', async (t) => {
  const { relay } = connect(t);
  for (let index = 1; index <= 3000; index++) await relay.apply([entry(index)]);
  t.equal(await relay.resultAt(asIndex(1000)), 1000);
  await t.rejects(relay.resultAt(asIndex(1)), { code: 'outcome-unknown' });
});

t.test('machine relay: after a failed apply nothing is applied or snapshotted', async (t) => {
  const { relay, state, server, beyond } = connect(t);
  const failed = Promise.withResolvers<readonly unknown[]>();
  beyond.listen('machine.failed', failed.resolve);
  void relay.apply([entry(1), { ...entry(2), data: Buffer.alloc(0) }]);
  void relay.apply([entry(3)]);
  const source = relay.snapshot();
  await t.rejects(read(source.chunks()), { code: 'version-unsupported' });
  t.strictSame(await failed.promise, ['version-unsupported', 'a later format']);
  t.strictSame(state.texts, ['text 1']);
  t.ok(server.hasFailed);
});

t.test('machine relay: a restore replaces the state, chunk by chunk', async (t) => {
  const { relay, state } = connect(t);
  void relay.apply([entry(1)]);
  await relay.restore(of('a', 'b', 'c'));
  t.strictSame(state.texts, ['a', 'b', 'c']);
});

t.test(
  'machine relay: an error of restore is reported, wherever in the stream it happens',
  async (t) => {
    const { relay, state } = connect(t);
    state.refusal = new SkeinError('key-missing', 'encrypted under another key');
    await t.rejects(relay.restore(of('a', 'b', 'c')), { code: 'key-missing' });
    t.strictSame(state.texts, [], 'and changes nothing');
  },
);

t.test('machine relay: an interrupted snapshot is not restored', async (t) => {
  const { relay, state } = connect(t);
  const broken = async function* () {
    yield Buffer.from('a');
    throw new SkeinError('data-damaged', 'a checksum fails');
  };
  await t.rejects(relay.restore(broken()), { code: 'data-damaged' });
  t.strictSame(state.texts, []);
});

t.test('machine relay: a state machine that does not answer is detected', async (t) => {
  const [near, far] = connectedPorts();
  const busy = new ThreadCalls(near, () => {});
  t.teardown(() => busy.end());
  const clock = new VirtualClock();
  const answer = Promise.withResolvers<null>();
  busy.serve('machine.probe', () => answer.promise);
  const relay = new MachineRelay(new ThreadCalls(far, () => {}), clock);
  clock.advance(1000);
  t.equal(relay.silentMs(), 0, 'it is asked');
  clock.advance(5000);
  t.equal(relay.silentMs(), 5000);
  answer.resolve(null);
  while (relay.silentMs() > 0) await new Promise((resolve) => setImmediate(resolve));
  t.equal(relay.silentMs(), 0);
});
