/** Figures from the kernel's texts, and who asks for them how often. */

import t from 'tap';
import { LABEL } from '../../../../../agents/node/pods/common/labels.ts';
import type { ContainerInspection } from '../../../../../agents/node/pods/ports.ts';
import { UsageCollector } from '../../../../../agents/node/pods/usage/collector.ts';
import {
  cgroupFiles,
  parseCgroup,
  parseMachine,
} from '../../../../../agents/node/pods/usage/parse.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

t.test('usage: a container is found in control groups of both versions', async (t) => {
  const first = '5:memory:/docker/abc\n2:cpu,cpuacct:/docker/abc/init.scope\n0::/\n';
  t.same(cgroupFiles(first, 'abc'), {
    cpu: '/sys/fs/cgroup/cpuacct/docker/abc/cpuacct.usage',
    memory: '/sys/fs/cgroup/memory/docker/abc/memory.usage_in_bytes',
    memoryStat: '/sys/fs/cgroup/memory/docker/abc/memory.stat',
  });
  t.same(cgroupFiles('0::/system.slice/docker-abc.scope/init\n', 'abc'), {
    cpu: '/sys/fs/cgroup/system.slice/docker-abc.scope/cpu.stat',
    memory: '/sys/fs/cgroup/system.slice/docker-abc.scope/memory.current',
    memoryStat: '/sys/fs/cgroup/system.slice/docker-abc.scope/memory.stat',
  });
  t.equal(cgroupFiles('', 'abc'), undefined);
});

t.test('usage: memory is the working set, in both versions', async (t) => {
  const first = 'inactive_file 1\ntotal_inactive_file 300\n';
  t.same(parseCgroup({ cpu: '5000\n', memory: '1000\n', memoryStat: first }), {
    cpuNanoseconds: 5000,
    memoryBytes: 700,
  });
  const cpu = 'usage_usec 5\nuser_usec 3\n';
  t.same(parseCgroup({ cpu, memory: '1000\n', memoryStat: 'anon 1\ninactive_file 1200\n' }), {
    cpuNanoseconds: 5000,
    memoryBytes: 0,
  });
});

t.test('usage: a machine that idles or waits for its disks does not work', async (t) => {
  const stat = 'cpu  1 2 3 1000 500 4 5 0 0 0\ncpu0 1 2 3 1000 500 4 5 0 0 0\n';
  t.same(parseMachine(stat, 'MemTotal:  100 kB\nMemFree: 1 kB\nMemAvailable:   40 kB\n'), {
    cpuNanoseconds: 150_000_000,
    memoryBytes: 60 * 1024,
  });
});

/** A node on which every container uses half a core. */
function nodeOf() {
  const clock = new VirtualClock();
  const running = new Set(['aa']);
  let reads = 0;
  const collector = new UsageCollector(
    {
      clock,
      runtime: {
        list: async () =>
          [...running].map((id) => ({
            id,
            state: 'running' as const,
            createdAtMs: 0,
            labels: {
              [LABEL.podUid]: 'uid',
              [LABEL.podName]: 'web',
              [LABEL.podNamespace]: 'default',
              [LABEL.container]: `c-${id}`,
            },
          })),
        inspect: async (id) => ({ id, pid: 7 }) as ContainerInspection,
      },
      read: (path) => {
        reads += 1;
        if (path === '/proc/stat') return 'cpu  0 0 0 0 0 0 0\n';
        if (path === '/proc/7/cgroup') return '0::/pod\n';
        if (path.endsWith('cpu.stat')) return `usage_usec ${clock.monotonicMs() * 500}\n`;
        return path.endsWith('memory.current') ? '4096\n' : '';
      },
    },
    'node1',
  );
  /** An answer that has to wait for its second sample. */
  const first = async () => {
    const answer = collector.usage();
    while (clock.msToNext() !== 1000) await new Promise(setImmediate);
    clock.advance(1000);
    return answer;
  };
  return { clock, running, collector, first, reads: () => reads };
}

t.test('usage: the first answer measures a second, the next the time since', async (t) => {
  const { clock, collector, first } = nodeOf();
  const half = { name: 'c-aa', cpuNanocores: 5e8, memoryBytes: 4096 };
  const pods = [{ namespace: 'default', pod: 'web', containers: [half] }];
  t.match(await first(), { node: 'node1', windowMs: 1000, pods });
  clock.advance(20_000);
  t.match(await collector.usage(), { windowMs: 20_000, pods });
  clock.advance(61_000);
  t.match(await first(), { windowMs: 1000, pods }, 'an old sample is not compared with');
});

t.test('usage: whoever asks again within ten seconds costs nothing', async (t) => {
  const { clock, collector, first, reads } = nodeOf();
  const answer = await first();
  const before = reads();
  clock.advance(9_999);
  t.equal(await collector.usage(), answer);
  t.equal(reads(), before);
  clock.advance(1);
  await Promise.all([collector.usage(), collector.usage()]);
  t.equal(reads() - before, 2 + 3, 'the machine, and three files of the container, once');
});

t.test('usage: a pod has no figures until all its containers have', async (t) => {
  const { clock, running, collector, first } = nodeOf();
  await first();
  running.add('bb');
  clock.advance(10_000);
  t.same((await collector.usage()).pods, []);
  clock.advance(10_000);
  const [pod] = (await collector.usage()).pods;
  t.same(
    pod?.containers.map(({ name }) => name),
    ['c-aa', 'c-bb'],
  );
});
