/** Runs the real pod agent as node `a` of a scene, on the in-memory runtime. */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Test } from 'tap';
import { createPodsAgent } from '../../../../agents/node/pods/pods-agent.ts';
import { DetailsCollector } from '../../../../agents/node/pods/usage/details.ts';
import { ValueCipher } from '../../../../src/encryption/value-cipher.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { MemoryRuntime } from '../../../agents/node/pods/memory-runtime.ts';
import { FakePodNetwork } from '../../../agents/node/pods/support/cluster.ts';
import { memoryMounter } from '../../../agents/node/pods/support/volumes.ts';
import { until } from '../../../support/dockerd.ts';
import type { Scene } from './harness.ts';

export type Machine = { readonly runtime: MemoryRuntime; readonly network: FakePodNetwork };

const DEADLINE_MS = 60_000;

/** Exit code 137 of a container with a memory limit counts as the kernel's OOM kill. */
class Runtime extends MemoryRuntime {
  override async inspect(id: string, signal: AbortSignal) {
    const found = await super.inspect(id, signal);
    return (
      found && {
        ...found,
        oomKilled: found.exitCode === 137 && (found.limits?.memoryBytes ?? 0) > 0,
      }
    );
  }
}

/** Starts the agent; it stops when the test ends. */
export async function startPodAgent(scene: Scene, test: Test): Promise<Machine> {
  const { clock, system } = scene.cluster;
  const root = await mkdtemp(join(tmpdir(), 'skein-why-'));
  const machine = { runtime: new Runtime(clock), network: new FakePodNetwork() };
  machine.runtime.addImage('busybox:1.36');
  const details = new DetailsCollector({ ...machine, clock }, { nodeName: 'a', root });
  const agent = createPodsAgent(
    {
      ...machine,
      client: scene.client,
      actors: system,
      random: scene.cluster.random,
      tokens: { create: async () => ({ token: 'token', expiresAtMs: clock.nowMs() + 3_600_000 }) },
      vault: new ValueCipher(Buffer.alloc(32, 1), 'test'),
      details: () => details.details(),
      clock,
      log: silentLogger,
      mounter: memoryMounter,
    },
    { nodeName: 'a', hostIPs: ['192.0.2.1'], root, version: 'v1.34.0', evictionHard: [] },
  );
  scene.nodes.kill('a');
  test.teardown(async () => {
    await complete(scene, agent.stop());
    await rm(root, { recursive: true, force: true, maxRetries: 5 });
  });
  await complete(scene, agent.start());
  return machine;
}

/** Runs the cluster until `holds`. The agent writes real files, so the deadline is in real time. */
export function runUntil({ cluster }: Scene, what: string, holds: () => boolean): Promise<void> {
  return until(what, DEADLINE_MS, async () => {
    await cluster.pass(100);
    return holds();
  });
}

async function complete(scene: Scene, work: Promise<unknown>): Promise<void> {
  let isDone = false;
  await Promise.all([
    work.finally(() => (isDone = true)),
    runUntil(scene, 'the agent', () => isDone),
  ]);
}
