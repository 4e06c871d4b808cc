/**
 * The real controller and the real agent, with real leases. One of the two dies before or after each
 * of its writes and changes, and its successor must finish the experiment.
 */

import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import t, { type Test } from 'tap';
import type { Client } from '../../../../src/client/types.ts';
import { openLeases } from '../../../../src/faults/lease.ts';
import { PAUSE_ANNOTATION } from '../../../../src/features/chaos/kinds/kinds.ts';
import type { Injector } from '../../../../src/features/chaos/node/injector.ts';
import { node } from '../../../agents/cluster/support.ts';
import { leaseDirectory } from '../../../faults/support/lease.ts';
import { scratch } from '../../../support/data-dir.ts';
import { interceptClient } from '../../../support/intercept-client.ts';
import { until } from '../../../support/until.ts';
import { ChaosCluster, WEB } from '../cluster/support.ts';
import { fileInjector, NODE, startAgent } from './support/rig.ts';

type Victim = 'agent' | 'leader';

const WRITES: readonly unknown[] = ['create', 'update', 'updateStatus', 'patch', 'delete'];
const RUNNING = {
  sandboxId: 's',
  netnsPath: '',
  ips: [],
  link: undefined,
  hostNetwork: false,
  containers: [],
};

t.jobs = 2;
t.setTimeout(240_000);

/** One life of a process. At its last step it calls `onDeath`, and no call of it returns again. */
function life(lastStep: number, onDeath: () => void) {
  let steps = 0;
  const step = async () => {
    if (++steps === lastStep) onDeath();
    if (steps >= lastStep) await new Promise(() => {});
  };
  const mortal = async <T>(call: () => Promise<T>) => {
    await step();
    const result = await call();
    await step();
    return result;
  };
  const client = (inner: Client) =>
    interceptClient(inner, (method, target) => {
      if (!WRITES.includes(method)) return undefined;
      const call = (...args: unknown[]) => Reflect.apply(Reflect.get(target, method), target, args);
      return (...args: unknown[]) =>
        args[0] === 'Event' ? call(...args) : mortal(async () => call(...args));
    });
  return { mortal, client };
}

/** Injects, pauses, resumes and deletes. Resolves with whether the victim has died. */
async function play(t: Test, victim: Victim, lastStep: number): Promise<boolean> {
  const runDirectory = await leaseDirectory(t);
  const host = join(await scratch(t), 'host');
  mkdirSync(join(host, 'default'), { recursive: true });
  const chaos = await ChaosCluster.start(t);
  const { cluster } = chaos;
  chaos.silent.add(NODE);
  await chaos.nodes.register(node(NODE));
  await chaos.addPods('web', ['a'], { nodeName: NODE });

  let restarted: Promise<unknown> | undefined;
  const lives = (who: Victim, restart: () => Promise<unknown>) =>
    life(who === victim && restarted === undefined ? lastStep : Infinity, () => {
      restarted = pause(0).then(restart);
    });
  const lead = async () => {
    cluster.clientOfAgents = lives('leader', lead).client(cluster.client);
    await cluster.lead('chaos');
  };
  const start = () => {
    const { client, mortal } = lives('agent', async () => {
      await (await agent).stop();
      agent = start();
    });
    const files = fileInjector(host);
    const injector: Injector = {
      ...files,
      inject: (context) => mortal(() => files.inject(context)),
    };
    return startAgent(client(cluster.client), runDirectory, {
      injectorOf: async () => injector,
      watchPods: () => ({ find: async () => [RUNNING], exec: () => Promise.reject(new Error()) }),
    });
  };
  let agent = start();
  await lead();

  const faults = () => readdirSync(join(host, 'default'));
  const reach = (what: string, holds: () => boolean) =>
    until(() => cluster.pass(10).then(holds), `${what}, with a death at step ${lastStep}`, {
      pollMs: 2,
    });
  const phase = (name: string) => reach(name, () => chaos.status('PodChaos', 'x')?.phase === name);
  try {
    await chaos.create('PodChaos', 'x', { action: 'pod-failure', mode: 'all', selector: WEB });
    await phase('Injected');
    t.same(faults(), ['a']);
    await chaos.annotate('PodChaos', 'x', { [PAUSE_ANNOTATION]: 'true' });
    await phase('Paused');
    t.same(faults(), []);
    await chaos.annotate('PodChaos', 'x', { [PAUSE_ANNOTATION]: null });
    await phase('Injected');
    t.same(faults(), ['a']);
    await chaos.delete('PodChaos', 'x');
    await reach(
      'no order, no lease',
      () => chaos.injections().length + openLeases(runDirectory).length === 0,
    );
    t.same(faults(), []);
  } finally {
    await restarted;
    await (await agent).stop();
  }
  return restarted !== undefined;
}

for (const victim of ['agent', 'leader'] as const) {
  t.test(
    `chaos: an experiment ends cleanly if the ${victim} dies at any step`,
    { timeout: 230_000 },
    async (t) => {
      let step = 0;
      for (let hasDied = true; hasDied; ) {
        hasDied = false;
        await t.test(`step ${++step}`, async (t) => {
          hasDied = await play(t, victim, step);
        });
      }
      t.ok(step > 12, `it has ${step - 1} steps`);
    },
  );
}
