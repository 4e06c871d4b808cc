/** Runs in the guest: agents of replicated volumes on devices of the kernel's NBD client. */

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { open, rm, symlink } from 'node:fs/promises';
import { basename } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import { VOLUME_SPACE } from '../../../agents/common/volume-space.ts';
import { RUN_DIRECTORY } from '../../../agents/node/common/replicated-prerequisites.ts';
import { Qmp } from '../../../src/features/volumes/node/qmp.ts';
import { Session } from '../../../src/features/volumes/node/session.ts';
import { checkVolumes } from '../../../src/host/doctor/volume-checks.ts';
import { stopVolumes } from '../../../src/host/stop-volumes.ts';
import { startProgram } from '../../../src/lib/linux/program.ts';
import { MIB, setUp, sh, type TestNode } from '../../features/volumes/node/rig.ts';
import { Writer } from '../../features/volumes/node/writer.ts';
import { until } from '../../support/until.ts';

t.setTimeout(0);
const SMALL = { fsType: 'ext4', sizeBytes: 64 * MIB } as const;
/** The kernel looks at each request that is in flight after this time. */
const KERNEL_TIMER_MS = 30_000;
const WAITING = { deadlineMs: 120_000, pollMs: 100 };

const FIO = 'fio --directory="$1" --ioengine=libaio --direct=1 --iodepth=16 --rw=randwrite';
/** Writes each block of a file once, and then checks them all. */
const VERIFIED = `${FIO} --name=verified --size=8M --bsrange=4k-64k --verify=crc32c --verify_fatal=1 --verify_state_save=0 --fsync=32`;
/** Most of these writes overlap with others in flight. */
const OVERLAPPING = `${FIO} --name=overlapping --size=128k --io_size=8M --bsrange=4k-32k --norandommap --refill_buffers`;

const deviceOf = async (path: string) =>
  basename((await sh('findmnt -no SOURCE -T "$1"', path)).trim());
const setting = (device: string, name: string) =>
  readFileSync(`/sys/block/${device}/${name}`, 'utf8').trim();
const writesInFlight = (device: string) => Number(setting(device, 'inflight').split(/\s+/)[1]);
const connectedDevices = () => sh('cat /sys/block/nbd*/backend 2> /dev/null || true');

/** Repeats both jobs of fio until `stop`, which rejects if a write or a check has failed. */
function startLoad(path: string) {
  let isStopped = false;
  const ended = (async () => {
    while (!isStopped) await Promise.all([sh(VERIFIED, path), sh(OVERLAPPING, path)]);
  })();
  ended.catch(() => {});
  return function stop(): Promise<void> {
    isStopped = true;
    return ended;
  };
}

async function restart(node: TestNode): Promise<void> {
  await node.stop();
  await node.start();
}

/** The node's session, as its next agent would find it. */
function sessionOf({ directory }: TestNode, name: string): Session {
  const [copy, run] = [`${directory}/disk/copies/${name}`, `${directory}/run/${name}`];
  const session = Session.adopt({ name, copy, run, daemons: `${directory}/daemons` });
  if (session === undefined) throw new Error('the node has no session');
  return session;
}

/** Resolves once the node has replaced its session, and has mounted the volume again. */
function remounted(node: TestNode): Promise<void> {
  const mountedAgain = () => node.events.includes('lost') && node.events.at(-1) === 'mounted';
  return until(mountedAgain, 'a new mount', WAITING).then(() => void node.events.splice(0));
}

t.test(
  'volumes: a blacklisted module or a node of 0.5.0 means a loop device',
  { timeout: 0 },
  async (t) => {
    const { a, client, volume } = await setUp(t);
    await sh('modprobe -r nbd; echo blacklist nbd > /etc/modprobe.d/nbd.conf');
    t.match(await checkVolumes(), [{ level: 'ok', detail: /loop devices: .*blacklisted/ }]);
    t.match(await deviceOf(await volume.create(SMALL)), /^loop/);
    await sh('rm /etc/modprobe.d/nbd.conf');
    t.match(await checkVolumes(), [{ level: 'ok', detail: /with NBD devices/ }]);
    t.notMatch(await sh('cat /proc/modules'), /^nbd /m, 'doctor loads no module');

    const deviceBeside = async (space: object) => {
      const metadata = {
        annotations: { [VOLUME_SPACE]: JSON.stringify({ freeBytes: 0, ...space }) },
      };
      await client.patch('Node', { name: 'c' }, { type: 'merge', body: { metadata } });
      await volume.close();
      return deviceOf(await volume.promote(a));
    };
    t.match(await deviceBeside({ writesThrough: true }), /^loop/);
    const device = await deviceBeside({ writesThrough: true, repliesAtOnce: true });
    t.match(device, /^nbd/);
    t.match(
      a.logged.findLast(({ message }) => message === 'mounted the volume'),
      { device },
    );
  },
);

t.test('volumes: an NBD device that fails its set-up is given back', { timeout: 0 }, async (t) => {
  const { a, b, volume } = await setUp(t);
  const device = await deviceOf(await volume.create(SMALL));
  await volume.close();
  await sh('mv /dev/$1 /dev/$1.away', device);
  t.teardown(() => sh('mv /dev/$1.away /dev/$1', device));
  t.match(await deviceOf(await volume.promote(a)), /^loop/);
  t.match(JSON.stringify(a.logged), `/dev/${device} is missing`);
  t.equal(await connectedDevices(), '');
  await volume.inSync(a, b);
  await t.resolves(volume.closeAndCheck(a, b));
});

t.test('volumes: other users of NBD devices do a volume no harm', { timeout: 0 }, async (t) => {
  const { a, volume } = await setUp(t);
  a.flushMsMax = -Infinity;
  await restart(a);
  const first = await deviceOf(await volume.create(SMALL));
  t.match(first, /^nbd\d{4}$/, 'the low indexes are left to others');

  await volume.close();
  await sh('echo write through > /sys/block/$1/queue/write_cache', first);
  t.equal(await deviceOf(await volume.promote(a)), first);
  t.equal(setting(first, 'queue/write_cache'), 'write back', 'flushes are turned on again');

  await volume.close();
  const held = await open(`/dev/${first}`);
  t.teardown(() => held.close());
  const second = await deviceOf(await volume.promote(a));
  t.match(second, /^nbd/);
  t.not(second, first, 'a device that is open is passed over');
});

for (const [cache, flushMsMax, spec] of [
  ['write through', Number.MAX_VALUE, { fsType: 'xfs', sizeBytes: 300 * MIB }],
  ['write back', -Infinity, SMALL],
] as const) {
  t.test(`volumes: parallel writes leave equal copies, ${cache}`, { timeout: 0 }, async (t) => {
    const { a, b, volume, newVolume } = await setUp(t);
    a.flushMsMax = flushMsMax;
    await restart(a);
    const path = await volume.create(spec);
    const device = await deviceOf(path);
    t.match(device, /^nbd/);
    t.equal(setting(device, 'queue/write_cache'), cache);
    t.equal(setting(device, 'queue/discard_max_bytes'), '0', 'the blocks stay reserved');

    const stop = startLoad(path);
    await restart(a);
    const sizeBytes = spec.sizeBytes + 32 * MIB;
    await volume.change({ sizeBytes });
    await volume.until(() => volume.status.fileSystemBytes === sizeBytes);
    t.equal(Number(setting(device, 'size')) * 512, sizeBytes, 'it grows');
    const { epoch } = volume.status;
    b.signal('receiver', 'SIGKILL');
    await volume.until(() => volume.status.epoch > epoch);
    await volume.inSync(a, b);
    t.equal(await volume.scrub(), 0, 'the other copy has caught up');
    await stop();

    const clone = newVolume();
    const clonePath = await clone.create({ ...spec, sizeBytes, source: volume.name });
    await t.resolves(sh('cmp "$1/verified.0.0" "$2/verified.0.0"', path, clonePath), 'a clone');
    await clone.close();
    await sh(OVERLAPPING, path);
    t.same(a.events.includes('lost'), false);
    await t.resolves(volume.closeAndCheck(a, b));
    t.equal(await connectedDevices(), '');
  });
}

t.test('volumes: stalled writes wait in order, and for however long', { timeout: 0 }, async (t) => {
  const { a, b, volume } = await setUp(t);
  const path = await volume.create(SMALL);
  const device = await deviceOf(path);
  // Without its agent the primary cannot drop the other copy, as without a quorum.
  await a.stop();
  await sh('sync -f "$1"', path);
  b.signal('receiver', 'SIGSTOP');
  // These writes go to unused blocks of the device. In a file they would wait for the journal.
  const WRITE = 'echo $1 | dd of=/dev/$2 bs=4k seek=$3 oflag=direct,seek_bytes conv=sync';
  const write = (mark: string, offset: string) => sh(WRITE, mark, device, offset);
  const READ = 'dd if="$1" bs=1M skip=60 count=2 iflag=direct | tr -d "\\0"';
  const isOnDisk = async (mark: string) => (await sh(READ, volume.imageOn(a))).includes(mark);
  const writes = [write('earlier', '60M')];
  await until(() => isOnDisk('earlier'), 'the first write', WAITING);
  writes.push(write('overlaps', '60M'));
  await until(() => writesInFlight(device) === 2, 'the second write', WAITING);
  writes.push(write('elsewhere', '61M'));
  await until(() => isOnDisk('elsewhere'), 'a write that overtakes both', WAITING);
  t.notOk(await isOnDisk('overlaps'), 'a write waits for one that it overlaps');

  const session = sessionOf(a, volume.name);
  const activity = session.device.activity();
  await sh('dd if=/dev/$1 of=/dev/null bs=4k count=1 iflag=direct', device);
  t.ok(activity.inFlight);
  t.equal(session.device.activity().completed, activity.completed, 'a read is no progress');

  const stuck = `${device}: Possible stuck request`;
  await delay(KERNEL_TIMER_MS);
  await until(async () => (await sh('dmesg')).includes(stuck), "the kernel's timer", WAITING);
  b.signal('receiver', 'SIGCONT');
  await t.resolves(Promise.all(writes), 'no write fails');
  t.ok(await isOnDisk('overlaps'));
  await a.start();
  await t.resolves(volume.closeAndCheck(a, b));
});

t.test('volumes: reads that go on do not hide a frozen copy', { timeout: 0 }, async (t) => {
  const { a, b, volume } = await setUp(t);
  const path = await volume.create(SMALL);
  const script =
    'exec fio --name=r --filename="$0" --readonly --rw=randread --direct=1 --time_based --runtime=1h';
  const reader = startProgram('sh', ['-c', script, `/dev/${await deviceOf(path)}`], {
    ownGroup: true,
  });
  const writer = new Writer(path);
  await writer.goesOn();
  b.signal('receiver', 'SIGSTOP');
  await volume.inSync(a);
  await t.resolves(writer.goesOn());
  reader.kill();
  await Promise.all([reader.ended, writer.stop()]);
});

t.test('volumes: a copy that holds up only a flush is dropped', { timeout: 0 }, async (t) => {
  const { a, b, volume } = await setUp(t);
  a.flushMsMax = -Infinity;
  await restart(a);
  // With this option the volume has no generations, whose next write would reveal the stall.
  const path = await volume.create({ ...SMALL, mountOptions: ['data=journal'] });
  const device = `/dev/${await deviceOf(path)}`;
  await sh('sync -f "$1"; sync "$2"', path, device);
  const writes = () => sessionOf(a, volume.name).device.activity().writes;
  const before = writes();
  await sh('sync "$1"', device);
  t.equal(writes(), before, 'a flush calls for no new generation');

  // The agent runs in this process, so it cannot flush between the write and the signal.
  const unusedBlock = ['bs=4k', 'seek=15000', 'count=1', 'oflag=direct', 'status=none'];
  execFileSync('dd', ['if=/dev/zero', `of=${device}`, ...unusedBlock]);
  b.signal('receiver', 'SIGSTOP');
  const flushed = sh('sync "$1"', device);
  flushed.catch(() => {});
  await volume.inSync(a);
  await t.resolves(flushed);
});

t.test('volumes: a lost connection is no failure of the copy', { timeout: 0 }, async (t) => {
  const { a, b, volume } = await setUp(t);
  const path = await volume.create(SMALL);
  await a.stop();
  const session = sessionOf(a, volume.name);
  await session.daemon.execute('block-export-del', { id: 'device', mode: 'hard' });
  const hasFailed = async () => {
    await sh('touch "$1/file" && sync "$1/file" || true', path);
    return session.device.hasFailed();
  };
  await until(hasFailed, 'a file system that has stopped', WAITING);
  await session.checkFileSystem();
  t.same([session.failed, session.phase], [undefined, 'dead']);
  session.daemon.handOver();
  await a.start();
  await remounted(a);
  await volume.inSync(a, b);
  await t.resolves(volume.closeAndCheck(a, b));
});

t.test(
  'volumes: writes in flight fail when the daemon or its connection ends',
  { timeout: 0 },
  async (t) => {
    const { a, b, volume } = await setUp(t);
    const path = await volume.create(SMALL);
    const stalledWriter = async (prefix: string) => {
      const [writer, device] = [new Writer(path, prefix), await deviceOf(path)];
      await writer.goesOn();
      await a.stop();
      b.signal('receiver', 'SIGSTOP');
      await until(() => writesInFlight(device) > 0, 'a stalled write', WAITING);
      return writer;
    };
    const first = await stalledWriter('first');
    a.signal('disconnector', 'SIGKILL');
    a.signal('session', 'SIGKILL');
    await t.resolves(first.ended, 'also while the agent is down');
    b.signal('receiver', 'SIGCONT');
    await a.start();
    await remounted(a);
    await volume.inSync(a, b);
    t.same(await first.missingIn(path), []);

    const second = await stalledWriter('second');
    const qmp = await Qmp.connect(`${a.directory}/run/${volume.name}/session/sockets/session.qmp`);
    await qmp.execute('block-export-del', { id: 'device', mode: 'hard' });
    qmp.close();
    b.signal('receiver', 'SIGCONT');
    await a.start();
    await remounted(a);
    await second.ended;
    t.match(JSON.stringify(a.logged), 'the device has lost its connection');
    await volume.inSync(a, b);
    t.same(await second.missingIn(path), []);

    const third = await stalledWriter('third');
    await a.daemons('disconnector')[0]?.kill();
    a.signal('session', 'SIGKILL');
    b.signal('receiver', 'SIGCONT');
    await a.start();
    await t.resolves(third.ended, "also if the disconnector's supervisor was killed");
    await remounted(a);
    await volume.inSync(a, b);
    t.same(await third.missingIn(path), []);

    await a.daemons('disconnector')[0]?.kill();
    const isRevived = () => a.daemons('disconnector')[0]?.isAlive() === true;
    await t.resolves(until(isRevived, 'a new disconnector', WAITING));
    await t.resolves(volume.closeAndCheck(a, b));
    t.equal(await connectedDevices(), '');
  },
);

t.test(
  'volumes: stopping a node frees a device without a disconnector',
  { timeout: 0 },
  async (t) => {
    const { a, b, volume } = await setUp(t);
    const path = await volume.create(SMALL);
    const [writer, device] = [new Writer(path), await deviceOf(path)];
    await writer.goesOn();
    await a.stop();
    b.signal('receiver', 'SIGSTOP');
    await until(() => writesInFlight(device) > 0, 'a stalled write', WAITING);
    await a.daemons('disconnector')[0]?.kill();
    // `stopVolumes` looks in the directories of a real node.
    const links = {
      [RUN_DIRECTORY]: 'run',
      '/run/skein-daemons': 'daemons',
      [`${a.directory}/replicated`]: 'disk/copies',
    };
    for (const [link, target] of Object.entries(links)) {
      await symlink(`${a.directory}/${target}`, link);
      t.teardown(() => rm(link, { force: true }));
    }
    await stopVolumes(a.directory, 200);
    await t.resolves(writer.ended);
    t.equal(await connectedDevices(), '');
  },
);

t.test('volumes: a superseded primary completes no write', { timeout: 0 }, async (t) => {
  const { a, b, volume } = await setUp(t);
  const writer = new Writer(await volume.create(SMALL));
  await writer.goesOn();
  await a.stop();
  const path = await volume.promote(b);
  await a.start();
  await writer.ended;
  t.same(await writer.missingIn(path), []);
  await volume.inSync(a, b);
  await t.resolves(volume.closeAndCheck(a, b));
});

t.test('volumes: buffered writes end while memory is short', { timeout: 0 }, async (t) => {
  const { a, b, volume } = await setUp(t);
  const path = await volume.create({ fsType: 'xfs', sizeBytes: 450 * MIB });
  const counter = (name: string) =>
    Number(new RegExp(`^${name} (\\d+)`, 'm').exec(readFileSync('/proc/vmstat', 'utf8'))?.[1]);
  // Filling the memory can make the kernel mark the memory as unreclaimable and stop waking kswapd,
  // its background reclaimer. The writer then reclaims pages itself, which counts as `direct`.
  const reclaims = () => counter('pgscan_kswapd') + counter('pgscan_direct');
  t.teardown(() => sh('umount /run/ballast'));
  const daemon = a.daemons('session')[0]?.pid();
  await sh(`mount --mkdir -t tmpfs -o size=100% ballast /run/ballast
    fallocate -l $(awk '/^MemAvailable/ {print $2 - 200 * 1024}' /proc/meminfo)K /run/ballast/file`);
  const before = reclaims();
  await sh('dd if=/dev/zero of="$1/file" bs=1M count=300 conv=fsync', path);
  t.ok(reclaims() > before, 'the kernel had to reclaim memory');
  await sh('rm /run/ballast/file');
  const peakKib = Number(
    /^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${daemon}/status`, 'utf8'))?.[1],
  );
  t.ok(peakKib < 40 * 1024, `the daemon has needed ${peakKib} KiB`);
  await t.resolves(volume.closeAndCheck(a, b));
});
