/** The probe of the disk on a real block device that is first overloaded, and then hangs. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readFile, stat, truncate, writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import t, { type Test } from 'tap';
import { diskProbe } from '../../src/health/machine-probes.ts';
import { NodeEvidence } from '../../src/health/node-evidence.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { diskLoadMeter } from '../../src/lib/linux/disk-load.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { until } from '../support/dockerd.ts';
import { testdir } from '../support/testdir.ts';

const MIB = 2 ** 20;
const PATIENCE_MS = 3_000;
/** The time after which a probe without an excuse counts as hung. */
const HUNG_MS = PATIENCE_MS + 1_000;

/** Mounts an ext4 file system whose device writes 2 MiB a second, as a cheap SD card does. */
async function slowDisk(t: Test) {
  const root = testdir(t);
  const [image, exported, directory] = [`${root}/image`, `${root}/exported`, `${root}/mounted`];
  await Promise.all([writeFile(image, ''), writeFile(exported, ''), mkdir(directory)]);
  await truncate(image, 128 * MIB);
  await runCommand('mkfs.ext4', ['-q', '-Elazy_itable_init=0,lazy_journal_init=0', image]);
  const daemon = spawn('qemu-storage-daemon', [
    ...['--object', `throttle-group,id=slow,x-bps-write=${2 * MIB}`],
    ...['--blockdev', `driver=file,node-name=image,filename=${image}`],
    ...['--blockdev', 'driver=throttle,node-name=disk,throttle-group=slow,file=image'],
    ...['--export', `type=fuse,id=disk,node-name=disk,mountpoint=${exported},writable=on`],
  ]);
  const ended = once(daemon, 'exit');
  t.teardown(async () => {
    daemon.kill('SIGTERM');
    await ended;
  });
  await until('the export', 20_000, async () => (await stat(exported)).size > 0);
  const device = (await runCommand('losetup', ['-f', '--show', '--direct-io=on', exported])).trim();
  t.teardown(() => runCommand('losetup', ['-d', device]));
  await runCommand('mount', [device, directory]);
  t.teardown(async () => {
    daemon.kill('SIGCONT');
    await runCommand('umount', [directory]);
  });
  const writtenBytes = async () => {
    const counters = await readFile(`/sys/block/${basename(device)}/stat`, 'utf8');
    return Number(counters.trim().split(/ +/)[6]) * 512;
  };
  return { directory, daemon, writtenBytes };
}

t.test('disk probe: an overloaded disk is no symptom, but a hung disk is', async (t) => {
  const { directory, daemon, writtenBytes } = await slowDisk(t);
  const evidence = new NodeEvidence({ clock: systemClock, log: silentLogger });
  const probe = diskProbe(`${directory}/probe`, diskLoadMeter(directory));
  const durationsMs: number[] = [];
  const seen: string[] = [];
  evidence.onChange(() => seen.push(evidence.symptoms()[0]?.kind ?? 'works'));
  const addProbe = () =>
    evidence.addProbe('disk', {
      ...probe,
      patienceMs: PATIENCE_MS,
      async run(options) {
        const beganMs = performance.now();
        await probe.run(options);
        durationsMs.push(performance.now() - beganMs);
      },
    });

  const idleBytes = await writtenBytes();
  await writeFile(`${directory}/load`, Buffer.alloc(30 * MIB, 1));
  const flushing = runCommand('sync', [`${directory}/load`]);
  await until('the load', 20_000, async () => (await writtenBytes()) > idleBytes + MIB);
  const remove = addProbe();
  evidence.doubt('disk');
  await until('the end of a slow sync', 60_000, async () => durationsMs.some((ms) => ms > HUNG_MS));
  t.strictSame(seen, [], `syncs took ${durationsMs.map(Math.round).join(', ')} ms`);
  await flushing;
  remove();

  // A new probe has the short patience again.
  const removeSecond = addProbe();
  daemon.kill('SIGSTOP');
  evidence.doubt('disk');
  await until('the symptom', 20_000, async () => seen.length > 0);
  daemon.kill('SIGCONT');
  await until('its end', 20_000, async () => seen.length > 1);
  t.strictSame(seen, ['hung', 'works']);
  removeSecond();
});
