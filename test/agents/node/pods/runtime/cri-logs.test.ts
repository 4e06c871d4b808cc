/** The upkeep of containerd's log files, given its list and its events. */

import { rename, utimes } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { ContainerState } from '../../../../../agents/node/pods/plugins/generated/cri.generated.ts';
import type { Cri } from '../../../../../agents/node/pods/runtime/containerd/cri.ts';
import type { CriEvents } from '../../../../../agents/node/pods/runtime/containerd/cri-events.ts';
import { CriLogs } from '../../../../../agents/node/pods/runtime/containerd/cri-logs.ts';
import { systemClock as clock } from '../../../../../src/lib/clock.ts';
import { exists } from '../../../../../src/lib/missing-files.ts';
import { scratch } from '../../../../support/data-dir.ts';
import { until } from '../../../../support/until.ts';

type Listener = Parameters<CriEvents['watch']>[1];

/** containerd lists the containers in `exited`, and no other. */
async function setUp(t: Test, exited: readonly string[] = []) {
  const logRoot = await scratch(t);
  const containers = exited.map((letter) => ({
    id: letter.repeat(64),
    labels: {},
    state: ContainerState.CONTAINER_EXITED,
  }));
  const cri = { runtime: { listContainers: async () => ({ containers }) } } as unknown as Cri;
  const watching = Promise.withResolvers<Listener>();
  const events = {
    watch: (_: string, one: Listener) => watching.resolve(one),
  } as unknown as CriEvents;
  const logs = new CriLogs(
    { cri, clock, events },
    { logRoot, logRotation: { fileMib: 1, files: 3 } },
  );
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  logs.maintain('a=b', stop.signal);
  async function create(letter: string) {
    const log = { id: letter.repeat(64), path: `${logRoot}/pods/${letter}/app/0.log` };
    await logs.prepare(log.id, log.path);
    return log;
  }
  return { create, listener: await watching.promise };
}

t.test('CRI logs: the log of an unlisted container stays for a week', async (t) => {
  const { create, listener } = await setUp(t);
  const [recent, old] = [await create('a'), await create('b')];
  const daysAgo = (days: number) => new Date(Date.now() - days * 86_400_000);
  await utimes(recent.path, daysAgo(6), daysAgo(6));
  await utimes(old.path, daysAgo(8), daysAgo(8));
  listener.onConnected();
  await until(async () => !(await exists(old.path)));
  t.ok(await exists(recent.path));
});

t.test('CRI logs: an exit during a rotation leaves a current file', async (t) => {
  const { create, listener } = await setUp(t, ['a', 'b']);
  const [seen, missed] = [await create('a'), await create('b')];
  for (const { path } of [seen, missed]) await rename(path, `${path}.1`);
  listener.onEvent({ kind: 'exited', id: seen.id, labels: {} });
  await t.resolves(until(() => exists(seen.path)));
  listener.onConnected();
  await t.resolves(until(() => exists(missed.path)));
});
