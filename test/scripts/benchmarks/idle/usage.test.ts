import t from 'tap';
import {
  type Counters,
  idleRows,
  meanUsage,
  parseSentBytes,
  parseSleeps,
  parseWrittenBytes,
  shopRows,
  sizeRows,
  type Usage,
  usageBetween,
} from '../../../../scripts/benchmarks/idle/usage.ts';

const all = (value: number): Usage => ({
  cpuPercent: value,
  wakeUpsPerSecond: value,
  sentMbPerDay: value,
  writtenMbPerDay: value,
  residentMib: value,
});

t.test('bench idle: the counters are those of sending, writing and sleeping', async (t) => {
  const interfaces = `Inter-|   Receive |  Transmit
 face |bytes packets errs drop fifo frame compressed multicast|bytes packets
 veth0: 1 2 0 0 0 0 0 0 3 4 0 0 0 0 0 0
  eth0:123456789 20 0 0 0 0 0 0 7000 30 0 0 0 0 0 0`;
  t.equal(parseSentBytes(interfaces, 'eth0'), 7000);
  t.ok(Number.isNaN(parseSentBytes(interfaces, 'eth1')));
  t.equal(parseWrittenBytes('      11 12 13 14 21 22 16 24 0 31 32\n'), 8192);
  t.equal(parseSleeps('nonvoluntary_ctxt_switches:\t9\nvoluntary_ctxt_switches:\t42\n'), 42);
});

t.test('bench idle: rates come from differences, also if threads come and go', async (t) => {
  const first: Counters = {
    atMs: 5000,
    cpuSeconds: 7,
    sleeps: new Map(Object.entries({ main: 100, ended: 5000 })),
    sentBytes: 1000,
    writtenBytes: 4096,
    residentMib: 150,
  };
  const last: Counters = {
    atMs: 105_000,
    cpuSeconds: 7.5,
    sleeps: new Map(Object.entries({ main: 350, started: 50 })),
    sentBytes: 101_000,
    writtenBytes: 54_096,
    residentMib: 120,
  };
  t.strictSame(usageBetween(first, last), {
    cpuPercent: 0.5,
    wakeUpsPerSecond: 3,
    sentMbPerDay: 86.4,
    writtenMbPerDay: 43.2,
    residentMib: 120,
  });
  t.strictSame(meanUsage([all(1), all(4)]), all(2.5));
});

t.test('bench idle: a role is compared with the same role of the release', async (t) => {
  const rows = idleRows({
    current: { leader: all(2), voter: all(1), learner: all(0.5), metered: all(0.25) },
    release: { leader: all(4), voter: all(5) },
    kubernetes: all(9),
    names: { release: '0.3.0', kubernetes: 'Kubernetes' },
  });
  const cells = (what: string) =>
    Object.values(rows.find((row) => row.what === what) ?? {}).slice(1);
  t.strictSame(cells('CPU, a voter'), [
    '1.00 % of a core (0.20 x)',
    '0.3.0: 5.00 % of a core',
    '0.25 x',
  ]);
  t.strictSame(cells('sent, a learner'), ['0.5 MB a day', '25 MB a day']);
  t.strictSame(cells('resident memory, Kubernetes'), ['', '9 MiB', 'none']);
  t.strictSame(cells('sent, Kubernetes'), []);
});

t.test(
  'bench idle: a role in the large cluster is compared with itself in the small one',
  async (t) => {
    const rows = sizeRows({
      small: { leader: all(4), voter: all(2), worker: all(1) },
      large: { leader: all(8), voter: all(2), worker: all(3) },
    });
    t.strictSame(
      rows.find(({ what }) => what === 'sent, a worker among 30 nodes'),
      {
        what: 'sent, a worker among 30 nodes',
        measured: '3.0 MB a day (3.00 x)',
        peer: 'among 4: 1.0 MB a day',
        goal: '1 x',
      },
    );
  },
);

t.test('bench idle: a role with alerts is compared with itself in the last release', async (t) => {
  const rows = shopRows({
    current: { leader: all(6), voter: all(1) },
    release: { leader: all(4), voter: all(2) },
  });
  t.match(
    rows.find(({ what }) => what === 'sent, the leader with an Ingress and alerts'),
    {
      measured: '6.0 MB a day (1.50 x)',
      peer: '0.4.0: 4.0 MB a day',
    },
  );
});
