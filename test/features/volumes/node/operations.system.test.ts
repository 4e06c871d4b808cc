import { closeSync, existsSync, readFileSync, statSync } from 'node:fs';
import t from 'tap';
import { socketsOf } from '../../../../src/features/volumes/node/process-sockets.ts';
import { koffi } from '../../../../src/lib/linux/ffi.ts';
import { copyOn } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import { MIB, setUp, sh } from './rig.ts';
import { Writer } from './writer.ts';

t.setTimeout(300_000);
const timeout = 150_000;

const sizeOf = async (path: string) =>
  Number(await sh('df -B1048576 --output=size "$1" | tail -1', path));

const [PIDFD_OPEN, PIDFD_GETFD, IPPROTO_TCP, TCP_NODELAY] = [434, 438, 6, 1];

/** The option TCP_NODELAY of each TCP socket of a process. */
function noDelayOfTcpSockets(pid: number | undefined): number[] {
  const libc = koffi.load('libc.so.6');
  const syscall = libc.func('long syscall(long number, long first, long second, long third)');
  const getOption = libc.func('int getsockopt(int fd, int level, int name, void *on, void *bytes)');
  const pidFd = syscall(PIDFD_OPEN, pid, 0, 0);
  const values = [...socketsOf(pid).keys()].flatMap((theirs) => {
    const [fd, value] = [syscall(PIDFD_GETFD, pidFd, theirs, 0), new Int32Array(1)];
    const isTcp = getOption(fd, IPPROTO_TCP, TCP_NODELAY, value, Int32Array.of(4)) === 0;
    closeSync(fd);
    return isTcp ? [...value] : [];
  });
  closeSync(pidFd);
  return values;
}

t.test('volumes: the data path is exact, confined and authenticated', { timeout }, async (t) => {
  const { a, b, volume } = await setUp(t);
  const path = await volume.create({ fsType: 'ext4', sizeBytes: 64 * MIB });
  const load = '--rw=randwrite --bsrange=4k-256k --direct=1 --ioengine=libaio --iodepth=16';
  await t.resolves(sh(`cd "$1"; fio --name=f --size=32M ${load} --verify=crc32c`, path));

  // A loop device zeroes blocks by punching holes, which QEMU 7.2 would acknowledge and ignore.
  const punch = 'set -- "$1"/run/*/session/device-*; fallocate --punch-hole -l 512 "$1"';
  const isLoop = (await sh('findmnt -no SOURCE -T "$1"', path)).startsWith('/dev/loop');
  if (isLoop) await t.rejects(sh(punch, a.directory), /unsupported|not supported/);
  await t.rejects(sh('dd if=/dev/zero of="$1/large" bs=1M count=40', path), /No space left/);
  for (const daemon of [...a.daemons('session'), ...a.daemons('relay'), ...b.daemons()]) {
    t.match(
      readFileSync(`/proc/${daemon.pid()}/status`, 'utf8'),
      /Uid:\t2147480001.*CapEff:\t0+\n/s,
    );
  }
  t.notOk(existsSync(`/proc/${b.daemons('receiver')[0]?.pid()}/root/etc`));
  t.ok(noDelayOfTcpSockets(b.daemons('receiver')[0]?.pid()).includes(1), 'no reply is held back');
  const { address, port } = copyOn(volume.status, 'b')?.receiver ?? {};
  const target = `--image-opts driver=nbd,host=${address},port=${port},export=live-${64 * MIB}`;
  await t.rejects(sh(`qemu-img info ${target}`), /TLS/);
  const guess = `cd "$1"; echo qemu:${'ab'.repeat(32)} > keys.psk
    qemu-img info --object tls-creds-psk,id=key,endpoint=client,dir=. ${target},tls-creds=key`;
  await t.rejects(sh(guess, a.directory), /TLS handshake failed/);

  await volume.closeAndCheck(a, b);
  t.ok(statSync(volume.imageOn(b)).blocks * 512 >= 64 * MIB, 'its space stays reserved');
  await volume.promote(b);
  t.equal(copyOn(volume.status, 'a')?.state, 'InSync', 'an orderly move needs no catch-up');
  await volume.delete();
  await volume.until(() => [a, b].every((node) => !existsSync(volume.imageOn(node))));
  t.same([...a.daemons(), ...b.daemons()], []);
});

t.test(
  'volumes: it grows, is cloned and gets a third copy, all under writes',
  { timeout },
  async (t) => {
    const { a, b, c, volume, newVolume } = await setUp(t);
    const path = await volume.create();
    const writer = new Writer(path);
    const { since } = copyOn(volume.status, 'b') ?? {};
    const before = await sizeOf(path);
    await volume.change({ sizeBytes: 400 * MIB });
    await volume.until(() => volume.status.fileSystemBytes === 400 * MIB);
    t.equal(await sizeOf(path), before + 100);

    await writer.goesOn();
    const [clone, written] = [newVolume(), writer.acknowledged];
    const cloned = await clone.create({ source: volume.name, sizeBytes: 450 * MIB });
    t.same(await writer.missingIn(cloned, written), []);
    t.equal(await sizeOf(cloned), before + 150);
    await t.resolves(clone.closeAndCheck(a, b));

    await volume.apply({ kind: 'add', node: 'c' });
    await volume.inSync(a, b, c);
    t.equal(copyOn(volume.status, 'b')?.since, since, 'the second copy was in sync all the time');
    await volume.apply({ kind: 'remove', node: 'b' });
    await volume.until(() => !existsSync(volume.imageOn(b)));
    await writer.goesOn();

    await volume.change({ sizeBytes: 4000 * MIB });
    await volume.until(() => /No space/.test(copyOn(volume.status, 'c')?.warning ?? ''));
    await writer.goesOn();
    await writer.stop();
    await t.resolves(volume.closeAndCheck(a, c));
  },
);

t.test(
  'volumes: a rebuild is throttled, and survives a restart of the agent',
  { timeout },
  async (t) => {
    const { a, b, c, volume } = await setUp(t);
    const path = await volume.create({
      fsType: 'ext4',
      sizeBytes: 64 * MIB,
      rebuildBytesPerSecond: MIB,
    });
    await sh('dd if=/dev/urandom of="$1/file" bs=1M count=40 conv=fsync', path);
    await volume.apply({ kind: 'add', node: 'c' });
    const percent = () => copyOn(volume.status, 'c')?.progress ?? 0;
    await volume.until(() => percent() > 0);
    await a.stop();
    t.ok(percent() < 75, `the first report is of ${percent()} %`);
    await sh('dd if=/dev/urandom of="$1/file" bs=4k seek=9000 count=9 conv=fsync,notrunc', path);
    await volume.change({ rebuildBytesPerSecond: 500 * MIB });
    await a.start();
    await volume.inSync(a, b, c);
    await t.resolves(volume.closeAndCheck(a, b, c));
  },
);

t.test('volumes: it mounts where other mounts hold 256 device numbers', { timeout }, async (t) => {
  const { a, volume } = await setUp(t);
  const crowd = 'for n in $(seq 256); do mount --mkdir -t tmpfs crowd "$1/crowd/$n"; done';
  await sh(crowd, a.directory);
  const path = await volume.create({ fsType: 'ext4', sizeBytes: 64 * MIB });
  t.equal(await sh('echo sold > "$1/file"; sync "$1/file"; cat "$1/file"', path), 'sold\n');
  t.match(await sh('cat "$1"/run/*/session/device-*.waiting', a.directory), /^\d+\n$/);
});
