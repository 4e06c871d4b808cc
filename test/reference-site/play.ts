/** Plays one step at the site, with all checks after it, and keeps the evidence of a failure. */

import { writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { keepLabLogs } from '../../scripts/lib/lab-logs.ts';
import { TestCluster } from '../e2e/support/cluster.ts';
import { eventOf, type Sequel } from './events.ts';
import { MACHINES } from './machines.ts';
import type { Scene } from './scene.ts';
import type { Step } from './steps.ts';

const EVIDENCE = {
  'problems.json': ['get', '--raw', '/skein/v1/overview'],
  'pods.txt': ['get', 'nodes,pods,pv', '-A', '-o=wide'],
  'objects.yaml': ['get', 'replicatedvolumes,backupruns,restores,sitebundles,hubs', '-o=yaml'],
  'events.txt': ['get', 'events', '-A', '--sort-by=.lastTimestamp'],
};

/**
 * Rejects with the first violation. `meanwhile` runs after the step's time, before its faults end.
 */
export async function play(
  scene: Scene,
  { events, seconds }: Step,
  meanwhile?: () => Promise<unknown>,
): Promise<void> {
  const { site, observer, report } = scene;
  const sequels: Sequel[] = [];
  for (const { kind, target } of events) {
    const sequel = await eventOf(kind).begin(scene, target);
    sequels.push(sequel);
    if (sequel.reaction) scene.reactions.push({ event: `${kind}:${target}`, ...sequel.reaction });
  }
  await (sequels[0]?.endure ?? sleep)(seconds * 1000);
  await meanwhile?.();
  const stopped = [
    ...events.flatMap(({ kind, target }) => eventOf(kind).stops?.(target) ?? []),
    ...sequels.flatMap(({ stops = [] }) => stops),
  ];
  const spared = MACHINES.filter((machine) => !stopped.includes(machine));
  await expectRunning(scene, spared);
  await site.noteLoopDevices();
  await site.mend();
  for (const sequel of sequels) await sequel.end?.();
  await observer.back();
  await site.noteLoopDevices();
  await observer.kept();
  observer.told();
  report('back, kept and told');
  const hadFault = events.some(({ kind }) => eventOf(kind).role === 'fault');
  for (const sequel of sequels) await sequel.verify?.({ hadFault });
  await observer.silent();
  await observer.clean();
  await expectRunning(scene, MACHINES);
  await observer.answers();
  await observer.kept();
  observer.told();
  report(`silent and clean; kept (longest pause): ${observer.summary()}`);
}

/** Copies the logs of the lab `name` and the state of its site. Returns the new directory. */
export async function keepEvidence(name: string): Promise<string> {
  const kept = await keepLabLogs(name);
  const cluster = await TestCluster.open(name);
  const host = await cluster.leaderNow();
  for (const [file, args] of Object.entries(EVIDENCE)) {
    const { stdout, stderr } = await cluster.tryKubectl(args, host ? { host } : {});
    await writeFile(`${kept}/${file}`, stdout + stderr);
  }
  return kept;
}

async function expectRunning({ site }: Scene, machines: readonly string[]): Promise<void> {
  const ended = new Set(machines).difference(new Set(await site.running(machines)));
  if (ended.size > 0) throw new Error(`Skein has ended by itself on ${[...ended].join(', ')}`);
}
