/** New pods wait for terminating ones while memory is short. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { availableMemory } from '../../../../../agents/node/pods/eviction/observe.ts';
import { MemoryGate } from '../../../../../agents/node/pods/sandbox/memory-gate.ts';
import type { PodRecord } from '../../../../../agents/node/pods/state/record.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { isReady } from '../support/cluster.ts';
import { pod, started } from '../support/records.ts';
import { shell } from '../support/streams.ts';
import { containersOf, isGone, remove, sleeper, world } from '../support/world.ts';

const MIB = 2 ** 20;
const RUNNING = started(pod({}, { uid: 'old' }));
const TERMINATING: PodRecord = {
  ...RUNNING,
  lifecycle: { kind: 'stopping', cause: 'deleted', deadlineMs: 0 },
};

/** A pod arrives at a node with 66 MiB available and one terminating pod, unless changed. */
async function arrive({
  other = TERMINATING,
  newPod = pod(),
  bytes = 66 * MIB,
  isKnown = true,
  terminatingMs = 0,
}) {
  const clock = new VirtualClock();
  const seen = { bytes, reasons: [] as string[], hasPassed: false };
  const gate = new MemoryGate({
    clock,
    events: { record: (_, { reason }) => seen.reasons.push(reason) },
    availableMemory: async () => (isKnown ? seen.bytes : undefined),
  });
  gate.observe(other);
  clock.advance(terminatingMs);
  gate.observe(other);
  void gate.pass(newPod, new AbortController().signal).then(() => {
    seen.hasPassed = true;
  });
  const hasPassedAfter = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1_000);
      await nextTurn();
    }
    return seen.hasPassed;
  };
  await nextTurn();
  return { gate, seen, hasPassedAfter };
}

t.test('memory gate: a pod passes at once unless waiting can help', async (t) => {
  const cases: Record<string, Parameters<typeof arrive>[0]> = {
    'there is room': { bytes: 128 * MIB },
    'memory cannot be read': { isKnown: false },
    'no pod is terminating': { other: RUNNING },
    'the sandbox is gone': { other: { ...TERMINATING, sandbox: { kind: 'removed', ips: [] } } },
    'the other pod is stuck': { terminatingMs: 180_000 },
    'it is critical': { newPod: pod({ priority: 2_000_000_000 }) },
    'it is static': { newPod: pod({}, { uid: 'a'.repeat(32) }) },
  };
  for (const [name, situation] of Object.entries(cases)) {
    const { hasPassed, reasons } = (await arrive(situation)).seen;
    t.strictSame({ hasPassed, reasons }, { hasPassed: true, reasons: [] }, name);
  }
});

t.test('memory gate: a pod waits three minutes at most, with one event', async (t) => {
  const { gate, seen, hasPassedAfter } = await arrive({});
  t.equal(await hasPassedAfter(179), false);
  gate.observe({ ...TERMINATING, pod: pod({}, { uid: 'next' }) });
  t.equal(await hasPassedAfter(1), true);
  t.strictSame(seen.reasons, ['WaitingForMemory']);
});

t.test('memory gate: a pod that never ends is waited for only at first', async (t) => {
  const { hasPassedAfter } = await arrive({ terminatingMs: 170_000 });
  t.equal(await hasPassedAfter(9), false);
  t.equal(await hasPassedAfter(1), true);
});

t.test('memory gate: the wait ends when there is room again', async (t) => {
  const { seen, hasPassedAfter } = await arrive({});
  t.equal(await hasPassedAfter(5), false);
  seen.bytes = 200 * MIB;
  t.equal(await hasPassedAfter(1), true);
});

t.test('memory gate: a pod whose actor has ended holds nobody back', async (t) => {
  const { gate, hasPassedAfter } = await arrive({});
  t.equal(await hasPassedAfter(5), false);
  gate.forget(TERMINATING.pod);
  t.equal(await hasPassedAfter(1), true);
});

t.test("memory gate: the machine's available memory is read in bytes", async (t) => {
  t.ok(((await availableMemory()) ?? 0) > 32 * MIB);
});

t.test('pods: while memory is short, a new pod starts after a terminating one', async (t) => {
  const here = await world(t, { deps: { availableMemory: async () => 66 * MIB } });
  const { node } = here;
  // It ignores SIGTERM.
  await node.run('old', { containers: [shell('sleep 10000')], terminationGracePeriodSeconds: 600 });
  await node.podUntil('old', 'is ready', isReady);
  await remove(node, 'old');
  await node.eventUntil('old', 'Killing');

  for (const name of ['new', 'withdrawn']) {
    await node.run(name, { containers: [sleeper] });
    t.match(await node.eventUntil(name, 'WaitingForMemory'), /128Mi .* terminating pods/);
  }
  await remove(node, 'withdrawn');
  await node.podUntil('withdrawn', 'is gone without waiting', isGone);
  t.strictSame(await containersOf(here, 'new'), [], 'it has no sandbox yet');

  await node.client.delete('Pod', { namespace: 'default', name: 'old' }, { gracePeriodSeconds: 1 });
  await node.podUntil('new', 'is ready', isReady);
  const warnings = (await node.events('new')).filter(({ type }) => type === 'Warning');
  t.strictSame(warnings, []);
});
