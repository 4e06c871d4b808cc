import t from 'tap';
import { asIndex, asTerm, type Message } from '../../raft/types.ts';
import { ElectionTimeout } from '../../src/consensus/election-timeout.ts';

const options = { tickMs: 50, heartbeatMs: 100, electionTicks: 8 };
const calm = 8;
const heartbeat = (from = 'b'): Message => ({
  type: 'heartbeat',
  from,
  to: 'a',
  term: asTerm(1),
  commit: asIndex(1),
  readContext: 0,
});
const question: Message = { ...heartbeat('a'), to: 'b' } as Message;
const answer: Message = {
  type: 'heartbeat-response',
  from: 'b',
  to: 'a',
  term: asTerm(1),
  readContext: 0,
};

/** A timeout after a minute without delays, at 60 s. */
function settled(): ElectionTimeout {
  const timeout = new ElectionTimeout(options, 0);
  for (let nowMs = 0; nowMs <= 60_000; nowMs += 50) {
    if (nowMs % 100 === 0) timeout.received(heartbeat(), nowMs);
    timeout.late(1);
    timeout.ticks(nowMs);
  }
  return timeout;
}

/** Calls `cause` in each of some seconds from 60 s on; returns the time afterwards. */
function repeat(
  timeout: ElectionTimeout,
  times: number,
  cause: (timeout: ElectionTimeout, nowMs: number) => void,
): number {
  let nowMs = 60_000;
  for (let time = 0; time < times; time++) {
    timeout.received(heartbeat(), nowMs);
    cause(timeout, nowMs);
    nowMs += 1_000;
    timeout.forget('b');
    timeout.ticks(nowMs);
  }
  return nowMs;
}

const lateness: Record<
  string,
  readonly [(timeout: ElectionTimeout, nowMs: number) => void, number]
> = {
  'a leader that was silent': [(timeout, nowMs) => timeout.received(heartbeat(), nowMs + 350), 11],
  'a timer that fired late': [(timeout) => timeout.late(300), 12],
  'a slow write': [(timeout) => timeout.wrote(250), 20],
  'a slow answer': [
    (timeout, nowMs) => {
      timeout.sent(question, nowMs);
      timeout.received(answer, nowMs + 200);
    },
    16,
  ],
};

t.test(
  'election timeout: a start is careful, a quiet minute brings the shortest wait',
  async (t) => {
    t.equal(new ElectionTimeout(options, 0).ticks(0), 12);
    t.equal(settled().ticks(60_000), calm);
  },
);

t.test(
  'election timeout: the wait grows with what is late again and again, and shrinks later',
  async (t) => {
    for (const [name, [cause, ticks]] of Object.entries(lateness)) {
      const timeout = settled();
      const nowMs = repeat(timeout, 3, cause);
      t.equal(timeout.ticks(nowMs), ticks, name);
      t.equal(timeout.ticks(nowMs + 50_000), ticks, `${name}: it is remembered`);
      t.equal(timeout.ticks(nowMs + 60_000), calm, `${name}: and forgotten`);
    }
  },
);

t.test(
  'election timeout: a single stall changes nothing, however many peers were late',
  async (t) => {
    for (const [name, [cause]] of Object.entries(lateness)) {
      const timeout = settled();
      for (let time = 0; time < 10; time++) cause(timeout, 60_000);
      t.equal(timeout.ticks(61_000), calm, name);
      const twice = settled();
      const endMs = repeat(twice, 2, cause);
      t.equal(twice.ticks(endMs), calm, `${name}: nor do two`);
    }
  },
);

t.test(
  'election timeout: a very long delay counts as an outage, and changes nothing',
  async (t) => {
    const timeout = settled();
    const endMs = repeat(timeout, 5, (_, nowMs) => {
      timeout.received(heartbeat(), nowMs + 10_000);
      timeout.late(10_000);
      timeout.sent(question, nowMs);
      timeout.received(answer, nowMs + 30_000);
    });
    t.equal(timeout.ticks(endMs), calm);
  },
);

t.test('election timeout: it grows with a slow disk, up to a limit', async (t) => {
  const timeout = settled();
  const endMs = repeat(timeout, 3, () => timeout.wrote(60_000));
  t.equal(timeout.ticks(endMs), 10 * calm);
});

t.test('election timeout: a change of leader does not count as silence', async (t) => {
  const timeout = settled();
  const endMs = repeat(timeout, 3, (_, nowMs) => {
    timeout.received(heartbeat('c'), nowMs + 300);
    timeout.forget('c');
    timeout.received(heartbeat('c'), nowMs + 600);
    timeout.sent(question, nowMs + 600);
    timeout.forget('b');
    timeout.sent(question, nowMs + 900);
    timeout.received(answer, nowMs + 901);
  });
  t.equal(timeout.ticks(endMs), calm);
});
