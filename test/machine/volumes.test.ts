/** Replicated volumes between a guest under systemd and a lab host, each with its own programs. */

import { appendFile, link, readFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { labDown } from '../../src/lab/lifecycle.ts';
import { VolumeLab } from '../e2e/replicated-volumes/volume-lab.ts';
import { MIB, XFS_MIB } from '../e2e/replicated-volumes/workload.ts';
import { Writer } from '../e2e/replicated-volumes/writer.ts';
import { builtPackage } from '../e2e/support/built-package.ts';
import { endOnSignal } from '../e2e/support/interruption.ts';
import { SKEIN } from '../e2e/support/program.ts';
import { GUEST_DEADLINE_MS, Guest } from './support/guest.ts';
import { installSkein } from './support/install.ts';
import { eventually } from './support/server.ts';

const LAB = 't-volume';
const [HOST, GUEST] = ['node1', 'node2'];
const SLOW = { timeout: 0 };
/** What systemd or the kernel print if a shutdown has to give up on a mount. */
const GIVEN_UP = /Failed unmounting \S*skein.*|.*timed out.*SIGKILL.*|.*blocked for more than.*/g;
const LEFTOVERS = `grep -E 'skein.volume' /proc/mounts; losetup; grep -H . /sys/block/nbd*/backend; pgrep -l 'qemu|socat|flock'`;

const end = () => labDown(LAB, () => {});
t.setTimeout(0);
t.teardown(end);
endOnSignal(end);
const lab = await VolumeLab.start({ name: LAB, nodes: 1 });
lab.deadlineMs = GUEST_DEADLINE_MS;
const guest = await Guest.add(LAB);
await Promise.all([guest.powerOn(), builtPackage()]);
await installSkein(guest);
await guest.run(`skein join ${(await lab.skein('token', 'create')).trim()} --service`);

/** A writer's journal is on this machine, and so outlasts a power cut. Once in each boot. */
async function shareJournal(name: string): Promise<void> {
  await appendFile(`${lab.directory}/${name}.journal`, '');
  await link(`${lab.directory}/${name}.journal`, `${guest.plan.dir}/guest/${name}.journal`);
  await guest.run(`mount --mkdir -t hostfs none ${lab.directory}`);
}

async function startWriter(name: string, sizeMib: number): Promise<Writer> {
  await eventually('the guest to be Ready', () => lab.isReady(GUEST));
  await shareJournal(name);
  await lab.kubectl('taint', 'node', HOST, 'later:NoSchedule');
  const writer = await Writer.start(lab, name, { sizeMib });
  await lab.kubectl('taint', 'node', HOST, 'later-');
  t.same(await writer.healthy(), { primary: GUEST, other: HOST }, `${name} is on the guest`);
  return writer;
}

/** Resolves with the MiB that the pod's file system has gained. */
async function grow(writer: Writer, sizeMib: number): Promise<number> {
  const size = async () => Number(await writer.exec("df -Pm /data | awk 'END {print $2}'"));
  const before = await size();
  const patch = { spec: { resources: { requests: { storage: `${sizeMib}Mi` } } } };
  await lab.kubectl('patch', 'pvc', writer.name, '--patch', JSON.stringify(patch));
  await writer.until('growth', ({ fileSystemBytes }) => fileSystemBytes === sizeMib * MIB);
  return (await size()) - before;
}

/** Debian's kernels allow writes to a mounted device, which leave the file's times alone. */
async function checkGenerations(t: Test, writer: Writer): Promise<void> {
  const file = `/var/lib/skein/volumes/replicated/${writer.volume}/mount/generation`;
  const { count } = await writer.until('a generation', ({ generations }) => generations?.current);
  const modified = await guest.run(`stat -c %y ${file}`);
  await writer.until(
    'two more',
    ({ generations }) => (generations?.current?.count ?? 0) > count + 1,
  );
  t.equal(await guest.run(`stat -c %y ${file}`), modified, 'they were written on the device');
  const scrub = [SKEIN, 'volume', 'scrub', writer.volume];
  t.match(await lab.cluster.tryOnHost(HOST, scrub, GUEST_DEADLINE_MS), {
    code: 0,
    stdout: /copies equal/,
  });
}

const ext4 = await startWriter('ext4', 64);

await t.test('volumes: writes go on while Skein restarts and ext4 grows', SLOW, async (t) => {
  await guest.run('systemctl restart skein');
  await eventually('the node to serve again', () => ext4.exec('echo up'));
  t.ok((await grow(ext4, 128)) > 55);
  await checkGenerations(t, ext4);
  t.equal(await ext4.writes(), GUEST);
  t.same(await ext4.disruptions(), []);
});

await t.test('volumes: a power-off closes the volume, and the pod moves', SLOW, async (t) => {
  await guest.powerOff();
  t.equal(await ext4.writes(), HOST);
  t.ok(await ext4.verify());
  t.notMatch(await lab.kubectl('events'), 'FailedOver');
  await ext4.delete();
  await guest.powerOn();
});

await t.test('volumes: a power cut loses no acknowledged write', SLOW, async (t) => {
  const xfs = await startWriter('xfs', XFS_MIB);
  await checkGenerations(t, xfs);
  await guest.cutPower();
  t.equal(await xfs.writes(), HOST);
  t.ok(await xfs.verify());
  t.equal(await grow(xfs, XFS_MIB + 64), 64, "this machine's tools grow what the guest has made");
  await xfs.delete();
  await guest.powerOn();
});

await t.test('volumes: a pod that stays holds up neither reboot nor reset', SLOW, async (t) => {
  const stays = await startWriter('stays', 64);
  await lab.kubectl('cordon', HOST);
  await guest.reboot();
  t.equal((await readFile(guest.consoleLog, 'utf8')).match(GIVEN_UP), null);
  await shareJournal('stays');
  t.equal(await stays.writes(), GUEST);
  t.ok(await stays.verify());

  const leftovers = async () => (await guest.tryRun(`set +e; ${LEFTOVERS}`)).stdout;
  t.match(await leftovers(), /nbd\d+\/backend.*qemu/s);
  await guest.run('systemctl stop skein; skein reset --yes');
  t.equal(await leftovers(), '');
});
