/**
 * A program, run on a lab's host: does with Docker and the CNI plugins alone what a pod needs, so many times as the first
 * argument says, and prints how many seconds that took. Sandbox, network, container: no API, no probes, no status.
 */

import { rm } from 'node:fs/promises';
import Docker from 'dockerode';
import { defaultConfig } from '../../../agents/node/network/cni.ts';
import { createCniRunner } from '../../../agents/node/network/cni-runner.ts';

const IMAGE = 'busybox:latest';
const COMMAND = ['sleep', '100000'];
const STATE = '/run/raw-containers';
/** Does not overlap the pod CIDR. */
const SUBNET = '10.199.0.0/16';
const MTU = 1450;
const REMOVALS_ABREAST = 8;

const count = Number(process.argv[2]);
const abreast = Number(process.argv[3]);
const docker = new Docker({ socketPath: '/var/run/docker.sock' });
const cni = createCniRunner(['/opt/cni/bin', '/usr/lib/cni']);
const config = defaultConfig([SUBNET], MTU, STATE);
const options = { Image: IMAGE, Cmd: COMMAND, HostConfig: { NetworkMode: 'none' } };
const ids: string[] = [];

async function startOne(): Promise<void> {
  const sandbox = await docker.createContainer(options);
  ids.push(sandbox.id);
  await sandbox.start();
  const { State } = await sandbox.inspect();
  const target = { containerId: sandbox.id, netnsPath: `/proc/${State.Pid}/ns/net`, args: {} };
  await cni.add(config, target);
  const join = { NetworkMode: `container:${sandbox.id}` };
  const container = await docker.createContainer({ ...options, HostConfig: join });
  ids.push(container.id);
  await container.start();
}

/** Does something `times` times, `width` at once. */
async function inParallel(times: number, width: number, work: () => Promise<void>): Promise<void> {
  let left = times;
  const worker = async () => {
    while (left-- > 0) await work();
  };
  await Promise.all(Array.from({ length: Math.min(width, times) }, worker));
}

const started = performance.now();
try {
  await inParallel(count, abreast, startOne);
  console.log(((performance.now() - started) / 1000).toFixed(3));
} finally {
  await inParallel(ids.length, REMOVALS_ABREAST, async () => {
    await docker.getContainer(ids.pop() ?? '').remove({ force: true });
  });
  await rm(STATE, { recursive: true, force: true });
}
