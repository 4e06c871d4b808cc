/** NodeChaos under systemd, and its actions on a real clock, disk and kernel: those of the guest. */

import type { Test } from 'tap';
import type { NodeChaosSpec } from '../../../src/features/chaos/kinds/schemas/node-chaos.ts';
import type { Experiment } from '../../../src/features/chaos/kinds/status.ts';
import { eventually, type Server } from '../support/server.ts';

type Fault = Omit<NodeChaosSpec, 'target'>;

/** Three times the `RestartSec` of both services. */
const HELD_SECONDS = 6;
const BOOTED_AT = 'echo $(($(date +%s) - $(cut -d. -f1 /proc/uptime)))';

/** The one node is the only voter, so most faults cost the quorum. */
async function create(server: Server, fault: Fault): Promise<void> {
  const spec = { ...fault, target: { role: 'leader' }, allowQuorumLoss: true };
  const object = { apiVersion: 'skein.io/v1', kind: 'NodeChaos', metadata: { name: 'x' }, spec };
  await eventually('the API to take a NodeChaos', () => server.apply(JSON.stringify(object)));
}

/** Waits for the experiment's end, deletes it, and returns its counters. */
async function finish(server: Server) {
  const status = await eventually('the end of the NodeChaos', async () => {
    const { status } = await server.get<Experiment>('nodechaos', 'x');
    if (status?.phase === 'Finished' || status?.phase === 'Paused') return status;
    throw new Error(JSON.stringify(status));
  });
  await server.kubectl(['delete', 'nodechaos', 'x']);
  return status.counters ?? {};
}

/** Waits until the shell command succeeds in the guest. */
const until = ({ guest }: Server, command: string) =>
  eventually(command, async () => (await guest.tryRun(command)).code === 0);

export async function chaosOnServices(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  for (const process of ['docker', 'skein'] as const) {
    const mainPid = `systemctl show --value --property=MainPID ${process}`;
    await create(server, { action: 'kill', process, duration: '1h' });
    await until(server, `[ $(${mainPid}) = 0 ]`);
    t.equal(await guest.run(`sleep ${HELD_SECONDS}; ${mainPid}`), '0', `${process} stays dead`);
    await guest.run('skein chaos stop');
    t.same(await finish(server), { processesKilled: 1 });
    await until(server, `systemctl is-active ${process}`);
  }
  const before = await guest.run('systemctl show --property=InvocationID skein');
  await create(server, { action: 'restart' });
  t.same(await finish(server), { processesRestarted: 1 });
  t.not(await guest.run('systemctl show --property=InvocationID skein'), before);
  await create(server, { action: 'pause', duration: '40s' });
  await until(server, 'grep -q "^State:.T" /proc/$(cat /var/lib/skein/lock)/status');
  t.same(await finish(server), { processesPaused: 1 });
}

export async function chaosOnClock(t: Test, server: Server): Promise<void> {
  const bootedAt = async () => Number(await server.guest.run(BOOTED_AT));
  const before = await bootedAt();
  await create(server, { action: 'clock-shift', timeOffset: '10m', duration: '20s' });
  const shift = await eventually('the shift', async () => {
    const seconds = (await bootedAt()) - before;
    return seconds > 2 && seconds;
  });
  t.ok(Math.abs(shift - 600) <= 2, `the clock is ${shift} s ahead`);
  t.same(await finish(server), { clockShiftSeconds: 600 });
  t.ok(Math.abs((await bootedAt()) - before) <= 2, 'the clock is right again');
}

export async function chaosOnDisk(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  const limits = 'cat /sys/fs/cgroup/*/io.max';
  await create(server, { action: 'slow-disk', iops: 5, duration: '1h' });
  await until(server, `${limits} | grep -q wiops=5`);
  const write = 'dd if=/dev/zero of=/var/tmp/probe bs=4k count=20 oflag=direct status=none';
  const seconds = await guest.run(`start=$(date +%s); ${write}; echo $(($(date +%s) - start))`);
  t.ok(Number(seconds) >= 3, `20 writes at 5 a second took ${seconds} s`);
  await guest.run('skein chaos stop');
  t.ok((await finish(server))['diskWritesSlowed']);
  t.equal(await guest.run(limits), '');

  const take = 'fallocate --length 64M /var/tmp/probe && rm /var/tmp/probe';
  await create(server, { action: 'fill-disk', duration: '1h' });
  await until(server, 'grep -q bytesFilled /run/skein-faults/*/counters');
  t.match((await guest.tryRun(take)).stderr, 'No space left');
  await guest.run('skein chaos stop');
  t.ok((await finish(server))['bytesFilled']);
  t.equal((await guest.tryRun(take)).code, 0);
}

/** A guest's kernel ends where a real one would start again. */
export async function chaosOnPower(t: Test, server: Server): Promise<void> {
  const { guest } = server;
  for (const action of ['reboot', 'power-cut'] as const) {
    // Until the next boot. Otherwise the kernel saves the file if the cut takes 30 s to come.
    await guest.run('echo 0 > /proc/sys/vm/dirty_writeback_centisecs');
    await guest.run('rm -f /root/unsynced; sync; echo written > /root/unsynced');
    await create(server, { action });
    await eventually(`the ${action}`, async () => !(await guest.isOn()));
    await eventually('the next boot', () => guest.powerOn().then(() => true));
    await server.ready();
    t.same(await finish(server), { reboots: 1 });
    const { stdout } = await guest.tryRun('cat /root/unsynced');
    t.equal(stdout, action === 'reboot' ? 'written\n' : '', `an unsynced write after a ${action}`);
  }
}
