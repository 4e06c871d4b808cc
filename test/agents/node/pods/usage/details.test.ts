/** Parsing of kernel statistics for the kubelet's endpoints, and the interval of disk usage scans. */

import t from 'tap';
import {
  groupFiles,
  readGroup,
  readIoByDevice,
} from '../../../../../agents/node/pods/usage/cgroup.ts';
import { DiskUsage } from '../../../../../agents/node/pods/usage/disk-usage.ts';
import {
  interfacesOf,
  kernelText,
  machineMemory,
  processOf,
} from '../../../../../agents/node/pods/usage/machine.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

t.test('details: a group is found, and read, in both versions', async (t) => {
  const first = groupFiles('4:pids:/x/abc\n3:cpu,cpuacct:/x/abc\n2:memory:/x/abc\n0::/\n', 'abc');
  t.match(first, { version: 1, group: '/x/abc' });
  t.equal(first?.files['processes'], '/sys/fs/cgroup/pids/x/abc/pids.current');
  t.equal(first?.files['ioBytes'], undefined, 'a controller that is not there is not read');
  t.match(groupFiles('0::/x/abc\n', 'abc'), { version: 2, files: { io: /\/x\/abc\/io.stat$/ } });
  t.equal(groupFiles('', 'abc'), undefined);
  const expected = {
    cpu: { totalNanoseconds: 5000, throttledPeriods: 2, throttledNanoseconds: 7000 },
    memory: { usageBytes: 1000, workingSetBytes: 700, rssBytes: 400, cacheBytes: 500, kills: 1 },
    io: { readBytes: 30, writtenBytes: 4, reads: 3, writes: 1 },
    processes: 6,
  };
  const old = {
    cpu: '5000\n',
    cpuKinds: 'user 3\nsystem 4\n',
    quota: 'nr_periods 9\nnr_throttled 2\nthrottled_time 7000\n',
    memory: '1000\n',
    memoryStat: 'total_rss 400\ntotal_cache 500\ntotal_inactive_file 300\ninactive_file 1\n',
    kills: 'oom_kill_disable 0\nunder_oom 0\noom_kill 1\n',
    ioBytes: '8:0 Read 10\n8:0 Write 4\n8:16 Read 20\nTotal 34\n',
    ioCalls: '8:0 Read 3\n8:0 Write 1\nTotal 4\n',
    processes: '6\n',
  };
  t.match(readGroup(1, old), expected);
  t.equal(readGroup(1, old).cpu.userNanoseconds, 3e7);
  const unified = {
    cpu: 'usage_usec 5\nuser_usec 3\nnr_throttled 2\nthrottled_usec 7\n',
    memory: '1000\n',
    memoryStat: 'anon 400\nfile 500\ninactive_file 300\n',
    events: 'max 0\noom_kill 1\n',
    io: '8:0 rbytes=10 wbytes=4 rios=1 wios=1\n8:16 rbytes=20 wbytes=0 rios=2 wios=0\n',
    processes: '6\n',
  };
  t.match(readGroup(2, unified), expected);
});

t.test('details: the machine’s own texts', async (t) => {
  const network = `Inter-|   Receive                          |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop
    lo: 5 5 0 0 0 0 0 0 5 5 0 0 0 0 0 0
  eth0:1296 16 1 2 0 0 0 0 700 9 3 4 0 0 0 0
`;
  t.same(interfacesOf(network), [
    {
      name: 'eth0',
      received: { bytes: 1296, packets: 16, errors: 1, dropped: 2 },
      sent: { bytes: 700, packets: 9, errors: 3, dropped: 4 },
    },
  ]);
  const meminfo = 'MemTotal:     100 kB\nMemFree:       40 kB\nMemAvailable:  60 kB\n';
  t.match(machineMemory(meminfo, 'pgfault 8\n'), {
    usageBytes: 60 * 1024,
    availableBytes: 60 * 1024,
    pageFaults: 8,
  });
  const stat = `7 (a) b) S 1 ${'0 '.repeat(9)}50 25 0 0 20 0 1 0 300 999 10 0`;
  t.same(processOf(stat, 1000, 4096), {
    startedAtMs: 4000,
    cpuTotalNanoseconds: 75e7,
    rssBytes: 40_960,
  });
  t.equal(processOf(stat, 1000, 65_536).rssBytes, 655_360, 'arm64 has larger pages');
  const pageKib = /^KernelPageSize:\s+(\d+)/m.exec(kernelText('/proc/self/smaps'))?.[1];
  t.equal(processOf(stat, 1000).rssBytes, 10 * Number(pageKib) * 1024, "by default the kernel's");
});

t.test(
  'details: files are counted once a minute, later if that takes long, and at once for what is new',
  async (t) => {
    const clock = new VirtualClock();
    let rounds = 0;
    let tookMs = 0;
    const usage = new DiskUsage(clock, async (directories) => {
      rounds++;
      clock.advance(tookMs);
      return new Map(directories.map((path) => [path, { bytes: rounds, files: 1 }]));
    });
    const bytesOf = async (path: string) => (await usage.of(['/a', path])).get(path)?.bytes;
    t.equal(await bytesOf('/b'), 1);
    clock.advance(59_000);
    t.equal(await bytesOf('/b'), 1);
    tookMs = 10_000;
    t.equal(await bytesOf('/c'), 2, 'a directory that was never counted');
    clock.advance(199_000);
    t.equal(await bytesOf('/c'), 2, 'ten seconds of work are followed by 200 of rest');
    clock.advance(1000);
    t.equal(await bytesOf('/c'), 3);
  },
);

t.test('details: nobody waits for a count that does not end', async (t) => {
  const clock = new VirtualClock();
  const usage = new DiskUsage(clock, () => new Promise(() => {}));
  const asked = usage.of(['/a']);
  clock.advance(1500);
  t.equal((await asked).size, 0);
});

t.test('details: I/O is split by device', async (t) => {
  const expected = [
    ['8:1', { readBytes: 10 }],
    ['8:16', { readBytes: 20 }],
  ];
  t.has(readIoByDevice(1, { ioBytes: '8:1 Read 10\n8:16 Read 20\nTotal 30\n' }), expected);
  t.has(readIoByDevice(2, { io: '8:1 rbytes=10\n8:16 rbytes=20\n' }), expected);
});
