import t from 'tap';
import { atTurnEnd } from '../../src/lib/event-loop/turn-end.ts';
import { FrameMerger } from '../../src/mesh/frame-merger.ts';
import { dataFrame } from '../../src/mesh/yamux-frames.ts';

/** A merger, and the letters in each of its writes. */
function connect() {
  const written: string[] = [];
  const merger = new FrameMerger((bytes) => {
    written.push(
      Buffer.from(bytes)
        .toString('latin1')
        .replaceAll(/[^a-z]/g, ''),
    );
  });
  const send = (stream: number, text: string) =>
    merger.send(dataFrame(stream, 0, Buffer.from(text)));
  return { merger, send, written };
}

const turn = () => new Promise((resolve) => setImmediate(resolve));

t.test('frames: those of one turn are merged, in order', async (t) => {
  const { send, written } = connect();
  atTurnEnd(() => send(1, 'a'));
  atTurnEnd(() => send(3, 'b'));
  await turn();
  t.strictSame(written, ['ab']);
});

t.test('frames: the batches of a turn take earlier frames along, in one write', async (t) => {
  const { merger, send, written } = connect();
  merger.addAtTurnEnd(() => send(1, 'b'));
  merger.collect(() => send(5, 'a'));
  merger.addAtTurnEnd(() => send(3, 'c'));
  await Promise.resolve();
  t.strictSame(written, []);
  await turn();
  merger.collect(() => send(5, 'd'));
  t.strictSame(written, ['abc', 'd']);
});

t.test('frames: a batch for the next turn does not hold back those of this turn', async (t) => {
  const { merger, send, written } = connect();
  merger.addAtTurnEnd(() => {
    send(1, 'a');
    merger.addAtTurnEnd(() => send(3, 'b'));
  });
  await turn();
  t.strictSame(written, ['a']);
});

t.test('turn end: an action that throws does not stop the others', async (t) => {
  const done: number[] = [];
  const thrown = new Promise((resolve) => process.once('uncaughtException', resolve));
  atTurnEnd(() => done.push(1));
  atTurnEnd(() => {
    throw new Error('a listener of a test');
  });
  atTurnEnd(() => done.push(2));
  t.match(await thrown, { message: 'a listener of a test' });
  await turn();
  t.strictSame(done, [1, 2]);
});
