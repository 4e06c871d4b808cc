/**
 * A program that runs on a lab's host. It does the work that pods need with only Docker and the CNI
 * plugins: a sandbox, its network and a container, but no API, probes or status. `abreast` is the
 * number of pods that it works on at once.
 *
 *     create <pods> <abreast>    creates and starts them, and prints how many seconds that took
 *     restart <pods> <abreast>   likewise starts and connects those that a power cut has ended
 *     remove <pods> <abreast>
 */

import { rm } from 'node:fs/promises';
import Docker from 'dockerode';
import { defaultConfig } from '../../../agents/node/network/cni.ts';
import { createCniRunner } from '../../../agents/node/network/cni-runner.ts';

export type RawVerb = keyof typeof VERBS;

const IMAGE = 'busybox:latest';
const COMMAND = ['sleep', '100000'];
/** This folder is below /run, so a power cut empties it. */
const STATE = '/run/raw-containers';
/** Does not overlap the pod CIDR. */
const SUBNET = '10.199.0.0/16';
const MTU = 1450;
const VERBS = { create, restart, remove };

const [verb, count, abreast] = process.argv.slice(2);
const docker = new Docker({ socketPath: '/var/run/docker.sock' });
const cni = createCniRunner(['/opt/cni/bin', '/usr/lib/cni']);
const config = defaultConfig([SUBNET], MTU, STATE);

const started = performance.now();
let next = 0;
const worker = async () => {
  while (next < Number(count)) await VERBS[verb as RawVerb](`raw-${next++}`);
};
await Promise.all(Array.from({ length: Number(abreast) }, worker));
console.log(((performance.now() - started) / 1000).toFixed(3));
if (verb === 'remove') await rm(STATE, { recursive: true, force: true });

async function create(pod: string): Promise<void> {
  const make = (name: string, NetworkMode: string) =>
    docker.createContainer({ name, Image: IMAGE, Cmd: COMMAND, HostConfig: { NetworkMode } });
  const sandbox = await make(`${pod}-sandbox`, 'none');
  await startSandbox(sandbox);
  await (await make(pod, `container:${sandbox.id}`)).start();
}

async function restart(pod: string): Promise<void> {
  await startSandbox(docker.getContainer(`${pod}-sandbox`));
  await docker.getContainer(pod).start();
}

async function remove(pod: string): Promise<void> {
  for (const name of [pod, `${pod}-sandbox`]) {
    await docker.getContainer(name).remove({ force: true });
  }
}

async function startSandbox(sandbox: Docker.Container): Promise<void> {
  await sandbox.start();
  const { Id, State } = await sandbox.inspect();
  await cni.add(config, { containerId: Id, netnsPath: `/proc/${State.Pid}/ns/net`, args: {} });
}
