/**
 * Power cuts of a guest whose disks lose their caches, while it writes to replicated volumes. Every
 * copy must have every acknowledged write by itself. Controls show that the disks do lose data.
 * An argument such as `nbd` selects the cases whose names begin with it.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import t from 'tap';
import { LAST_RELEASE } from '../e2e/support/releases.ts';
import { NODE, shareCheckout } from './support/checkout.ts';
import { GUEST_DEADLINE_MS } from './support/guest.ts';
import { startLoneGuest } from './support/lone-guest.ts';
import { casesNamed, ROLES } from './volume-power/cases.ts';

const [prefix = ''] = process.argv.slice(2);
const CASES = casesNamed(prefix);
/** For each cut: the records that every volume has acknowledged before it. */
const CUTS = [5, 100];
const PROGRAM = `${NODE} test/machine/volume-power/in-guest.ts`;

const guest = await startLoneGuest(t, 't-vol-power');
await shareCheckout(guest, [LAST_RELEASE]);

/** Cuts the power in the middle of the writes. Resolves with each case's last acknowledged record. */
async function writeUntilCut(records: number): Promise<Map<string, number>> {
  // Each waiting write takes a thread of Node's pool.
  const command = `modprobe -a fuse loop nbd xfs; export UV_THREADPOOL_SIZE=64; ${PROGRAM} write ${prefix}`;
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
    const found = await guest.run(`${PROGRAM} read ${prefix} 2>&1`);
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
