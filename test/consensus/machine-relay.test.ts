import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import t, { type Test } from 'tap';
import { asIndex, asTerm } from '../../raft/types.ts';
import { MachineRelay } from '../../src/consensus/relay/machine-relay.ts';
import { serveMachine } from '../../src/consensus/relay/machine-server.ts';
import type { ChunkOptions, StateMachine } from '../../src/consensus/types.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { ThreadCalls } from '../../src/lib/event-loop/thread-calls.ts';
import { connectedPorts } from '../support/connected-ports.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

/**
 * A state machine that is a list of texts. `refusal`: the error of a restore at its second chunk.
 */
class Texts implements StateMachine {
  readonly texts: string[] = [];
  refusal: SkeinError | undefined;

  apply(entries: Parameters<StateMachine['apply']>[0]): readonly unknown[] {
    return entries.map(({ data }) => this.texts.push(Buffer.from(data).toString()));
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
  serveMachine(calls, state, () => {});
  t.teardown(() => calls.end());
  const clock = new VirtualClock();
  return { state, clock, relay: new MachineRelay(new ThreadCalls(far, onError), clock, stored) };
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
  t.strictSame(await relay.apply([entry(1), entry(2)]), [1, 2]);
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
  t.strictSame(await relay.apply([entry(2)]), [2], 'while the relay is in use');
});

t.test('machine relay: a restore replaces the state, chunk by chunk', async (t) => {
  const { relay, state } = connect(t);
  await relay.apply([entry(1)]);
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
