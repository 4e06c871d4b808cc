/**
 * Power cuts of a guest whose disks lose their caches, while it writes to replicated volumes. Every
 * copy must have every acknowledged write by itself. Controls show that the disks do lose data.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import t from 'tap';
import { labDown } from '../../src/lab/lifecycle.ts';
import { createState } from '../../src/lab/state.ts';
import { claimLab } from '../e2e/support/claim.ts';
import { endOnSignal } from '../e2e/support/interruption.ts';
import { installRelease } from '../e2e/support/releases.ts';
import { GUEST_DEADLINE_MS, Guest } from './support/guest.ts';
import { CASES, ROLES } from './volume-power/cases.ts';

const LAB = 't-vol-power';
const ROOT = join(import.meta.dirname, '../..');
/** For each cut: the records that every volume has acknowledged before it. */
const CUTS = [5, 100];
const PROGRAM = '/opt/node /opt/main/test/machine/volume-power/in-guest.ts';
const SOURCE = ['package.json', 'agents', 'src', 'node_modules/koffi', 'node_modules/@koromix'];

const end = () => labDown(LAB, () => {});
t.setTimeout(0);
await claimLab(LAB);
t.teardown(end);
endOnSignal(end);
await end();
await createState(LAB, { nodes: 1, flags: [] });
const guest = await Guest.open(LAB, 'node1');
const release = join((await installRelease('0.4.0')).program, '../../..');
await guest.powerOn();
await copyIn(ROOT, [...SOURCE, 'test/machine/volume-power'], '/opt/main');
await copyIn(release, SOURCE, '/opt/release');
await guest.put(process.execPath, '/opt/node');
await guest.run('chmod +x /opt/node; sync');

async function copyIn(from: string, paths: readonly string[], to: string): Promise<void> {
  const tar = spawn('tar', ['-ch', '-C', from, ...paths], { stdio: ['ignore', 'pipe', 'inherit'] });
  await guest.run(`mkdir -p ${to}; tar -x -C ${to}`, tar.stdout);
}

/** Cuts the power in the middle of the writes. Resolves with each case's last acknowledged record. */
async function writeUntilCut(records: number): Promise<Map<string, number>> {
  const command = `modprobe -a fuse loop xfs; ${PROGRAM} write /opt/release`;
  const writer = spawn('ssh', [...guest.sshArguments, command], {
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: GUEST_DEADLINE_MS,
  });
  const acknowledged = new Map(Object.keys(CASES).map((name) => [name, 0]));
  const isDue = Promise.withResolvers<void>();
  const closed = once(writer, 'close');
  createInterface(writer.stdout).on('line', (line) => {
    const [name = '', n] = line.split(' ');
    acknowledged.set(name, Number(n));
    if (Math.min(...acknowledged.values()) >= records) isDue.resolve();
  });
  void closed.then(() => isDue.reject(new Error('the writer ended before the cut')));
  await isDue.promise;
  await guest.cutPower();
  writer.kill();
  await closed;
  return acknowledged;
}

for (const records of CUTS) {
  await t.test(`volumes: a power cut after ${records} records`, { timeout: 0 }, async (t) => {
    const acknowledged = await writeUntilCut(records);
    await guest.powerOn();
    const found = await guest.run(`${PROGRAM} read 2>&1`);
    for (const [name, { sabotage }] of Object.entries(CASES)) {
      for (const role of ROLES) {
        const kept = Number(new RegExp(`^${name} ${role} (\\d+)$`, 'm').exec(found)?.[1]);
        const wanted = acknowledged.get(name) ?? Number.NaN;
        const loses = sabotage === 'flushes' || (sabotage === 'attribute' && role === 'primary');
        const claim = `${name}: the ${role} copy has ${kept} records, of ${wanted} acknowledged`;
        t.ok(loses ? kept < wanted : kept >= wanted, claim, { found });
      }
    }
  });
}
