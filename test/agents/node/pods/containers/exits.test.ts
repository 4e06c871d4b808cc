import { writeFile } from 'node:fs/promises';
import t from 'tap';
import { NO_CONTROL_GROUPS } from '../../../../../agents/node/pods/cgroups/groups.ts';
import {
  exitOf,
  terminationMount,
  wasOomKilled,
} from '../../../../../agents/node/pods/containers/exits.ts';
import type { PodServices } from '../../../../../agents/node/pods/deps.ts';
import type { ContainerInspection } from '../../../../../agents/node/pods/ports.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import { testdir } from '../../../../support/testdir.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { MemoryRuntime } from '../memory-runtime.ts';
import { pod } from '../support/records.ts';

const { signal } = new AbortController();

/** A container that got SIGKILL; OOMKilled is set from inspection number `flaggedAt` on. */
function killed({ flaggedAt = Infinity, kills }: { flaggedAt?: number; kills?: number }) {
  const clock = new VirtualClock();
  let looks = 0;
  const info: ContainerInspection = {
    id: 'c1',
    labels: {},
    state: 'exited',
    pid: 0,
    exitCode: 137,
    oomKilled: flaggedAt === 0,
    error: '',
    imageId: 'sha256:0',
    tty: false,
    limits: { cpuShares: 0, cpuQuotaUs: 0, memoryBytes: 2 ** 24 },
    createdAtMs: clock.nowMs() - 100,
    startedAtMs: clock.nowMs() - 100,
    finishedAtMs: clock.nowMs(),
  };
  const runtime = new MemoryRuntime(clock);
  runtime.inspect = async () => ({ ...info, oomKilled: ++looks >= flaggedAt });
  const hasLoggedOomKill = async (id: string) => id === 'logged';
  const groups = { ...NO_CONTROL_GROUPS, hasLoggedOomKill, oomKills: async () => kills };
  const ask = async (change: Partial<ContainerInspection> = {}, stopped = false) => {
    const end = { info: { ...info, ...change }, stopped };
    const answer = wasOomKilled({ clock, runtime, groups }, 'pod', end, signal);
    let over = false;
    void answer.finally(() => {
      over = true;
    });
    while (!over) {
      await new Promise((resolve) => setImmediate(resolve));
      clock.advance(10);
    }
    return answer;
  };
  return { ask, info, looks: () => looks };
}

t.test('OOMKilled: the runtime’s flag counts even if it is set late', async (t) => {
  t.equal(await killed({ flaggedAt: 0 }).ask(), true);
  t.equal(await killed({ flaggedAt: 3 }).ask(), true, 'told a moment after the end');
  t.equal(await killed({}).ask({ id: 'logged' }), true, 'only the kernel knows');
  const never = killed({});
  t.equal(await never.ask(), false);
  t.ok(never.looks() < 25, 'it is not waited for for ever');
});

t.test("out of memory: the group's count decides where there is one", async (t) => {
  const counted = killed({ kills: 1 });
  t.equal(await counted.ask(), true);
  const other = killed({ kills: 0, flaggedAt: 1 });
  t.equal(await other.ask(), false, 'somebody else killed it');
  t.equal(counted.looks() + other.looks(), 0, 'nobody waits');
});

t.test('OOMKilled: the kernel’s log decides where the count is ambiguous', async (t) => {
  const logged = { id: 'logged' };
  t.equal(await killed({ kills: 0 }).ask(logged), true, 'another exit consumed the count');
  t.equal(await killed({ kills: 1 }).ask(logged, true), true, 'while the node stopped it');
  t.equal(await killed({ kills: 1 }).ask({}, true), false, 'another container was the victim');
});

t.test('OOMKilled: other exits are not polled', async (t) => {
  const container = killed({ flaggedAt: 1 });
  t.equal(await container.ask({}, true), false, 'this node ended it');
  t.equal(await container.ask({ exitCode: 1 }), false);
  t.equal(await container.ask({ finishedAtMs: 1 }), false, 'the runtime has long made up its mind');
  t.equal(container.looks(), 0);
});

t.test('termination message: a long file gives its last 4096 bytes', async (t) => {
  const settings = { root: testdir(t) };
  const clock: Clock = new VirtualClock();
  const services = { settings, groups: NO_CONTROL_GROUPS, clock } as PodServices;
  const { hostPath } = await terminationMount(services.settings, pod(), { name: 'main' }, 0);
  const info = { ...killed({}).info, exitCode: 1 };
  for (const text of ['short', `${'x'.repeat(5000)}the cause`]) {
    await writeFile(hostPath, text);
    const { message } = await exitOf(services, pod(), { name: 'main', info }, signal);
    t.equal(message, text.slice(-4096));
  }
});
