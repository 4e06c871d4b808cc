import t from 'tap';
import { sleep } from '../../src/lib/async.ts';
import { pacedClock } from '../support/paced-clock.ts';
import { until } from '../support/until.ts';
import { admitAll, startCluster, startNode } from './support.ts';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

t.test('gossip: a message reaches all subscribers, with its author', async (t) => {
  const nodes = await startCluster(t, 3);
  const [a] = nodes;
  if (!a) return;
  const got: string[] = [];
  for (const [index, node] of nodes.entries()) {
    node.subscribe('news', (data, from) => {
      got.push(`${index} ${new TextDecoder().decode(data)} ${from === a.self}`);
    });
  }
  await until(() => {
    // Subscriptions take time to spread; a message published before may be lost.
    a.publish('news', bytes('hello'));
    return got.includes('1 hello true') && got.includes('2 hello true');
  });
  t.notOk(
    got.some((line) => line.startsWith('0')),
    'not to the author itself',
  );
});

t.test('gossip: nothing after unsubscribing, and nothing too large', async (t) => {
  const [a, b] = await startCluster(t, 2);
  if (!a || !b) return;
  let got = 0;
  const end = b.subscribe('news', () => got++);
  await until(() => {
    a.publish('news', bytes(`${got}`));
    return got > 0;
  });
  end();
  const before = got;
  a.publish('news', bytes('late'));
  await new Promise((resolve) => setTimeout(resolve, 50));
  t.equal(got, before);
  t.throws(() => a.publish('news', new Uint8Array(65 * 1024)), { code: 'frame-too-large' });
});

t.test('gossip: it resumes with the connection', async (t) => {
  const [a, b] = await startCluster(t, 2);
  if (!a || !b) return;
  let got = 0;
  b.subscribe('news', () => got++);
  a.admit(new Map());
  await until(() => b.peers()[0]?.connected === false);
  a.admit(new Map([[b.self, b.addresses()]]));
  await until(() => b.peers()[0]?.connected === true);
  await until(() => {
    a.publish('news', bytes(`${got}`));
    return got > 0;
  });
});

t.test('gossip: a node alone may publish', async (t) => {
  const a = await startNode(t);
  t.doesNotThrow(() => a.publish('news', bytes('nobody hears')));
});

t.test("gossip: a frame as large as an old member's IHAVE does not end it", async (t) => {
  const a = await startNode(t, { limits: { gossipBytesMax: 256 * 1024 } });
  const b = await startNode(t);
  admitAll([a, b]);
  const got: string[] = [];
  b.subscribe('news', (data) => got.push(new TextDecoder().decode(data)));
  await until(() => {
    a.publish('news', bytes('first'));
    return got.length > 0;
  });
  a.publish('news', new Uint8Array(220 * 1024));
  // Signing is asynchronous, so wait until one message after the large one has passed, twice.
  for (const text of ['second', 'third']) {
    a.publish('news', bytes(text));
    await until(() => got.includes(text));
  }
  t.strictSame(new Set(got), new Set(['first', 'second', 'third']), 'the large one is dropped');
});

t.test('gossip: a third node forwards without waiting for the periodic upkeep', async (t) => {
  // Neither end listens, so they cannot connect to each other.
  const a = await startNode(t, { listen: [] });
  const c = await startNode(t, { listen: [] });
  const between = await startNode(t);
  let got = 0;
  a.subscribe('news', () => {});
  between.subscribe('news', () => {});
  c.subscribe('news', () => got++);
  // The first upkeep, 100 ms after the start, must find no peer.
  await sleep(300, pacedClock);
  admitAll([a, between, c]);
  const forwarded = () => {
    a.publish('news', bytes('hello'));
    return got > 0;
  };
  await t.resolves(until(forwarded, 'a forwarded message', { deadlineMs: 8000, pollMs: 100 }));
});
