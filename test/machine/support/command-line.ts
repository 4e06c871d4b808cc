/** Guests for use by hand. `scripts/machine` */

import { spawnSync } from 'node:child_process';
import { basename } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { labDown } from '../../../src/lab/lifecycle.ts';
import { createState, readState } from '../../../src/lab/state.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import { Guest } from './guest.ts';
import { imageOf, RECIPES } from './images.ts';
import { IMAGE_ARCHIVE, installSkein } from './install.ts';
import { KERNELS, type Kernel, MEMORY_MIB } from './kernels.ts';

const GUEST = 'the name of a lab, for its first host, or such as mine/node2';

const program = new Command('scripts/machine')
  .description('Debian 13 machines with a kernel of their own, as hosts of a lab.')
  .enablePositionalOptions();

program
  .command('start')
  .description('boots a guest; makes the lab, or adds its next host')
  .argument('<guest>', GUEST)
  .addOption(new Option('--kernel <kernel>').choices(KERNELS).default(KERNELS[0]))
  .option('--memory-mib <mib>', 'the size of its memory', readMib, MEMORY_MIB)
  .action(async (name: string, { kernel, memoryMib }: { kernel: Kernel; memoryMib: number }) => {
    const [lab, host] = partsOf(name);
    const { nodes } = (await readState(lab)) ?? (await createState(lab, { nodes: 1, flags: [] }));
    const isNext = host === `node${nodes + 1}`;
    const guest = await (isNext ? Guest.add(lab, kernel) : Guest.open(lab, host, kernel));
    await guest.powerOn(memoryMib);
    console.log(`${host} is up at ${guest.plan.address}; its console: ${guest.consoleLog}`);
  });

program
  .command('install')
  .description(`installs the package; the test images go to Docker, or to ${IMAGE_ARCHIVE}`)
  .argument('<guest>', GUEST)
  .argument('[package]', 'a .deb; by default one is built from this checkout')
  .action(async (name: string, file?: string) => installSkein(await open(name), file));

program
  .command('ssh')
  .description('runs a command as root, or a shell')
  .argument('<guest>', GUEST)
  .argument('[command...]')
  .passThroughOptions()
  .action(async (name: string, command: string[]) => {
    const args = [...(await open(name)).sshArguments, '--', ...command];
    process.exitCode = spawnSync('ssh', args, { stdio: 'inherit' }).status ?? 1;
  });

program
  .command('put')
  .description('copies files to /root')
  .argument('<guest>', GUEST)
  .argument('<files...>')
  .action(async (name: string, files: string[]) => {
    const guest = await open(name);
    for (const file of files) await guest.put(file, `/root/${basename(file)}`);
  });

program
  .command('cut-power')
  .description('ends a guest at once; its disk stays for the next start')
  .argument('<guest>', GUEST)
  .action(async (name: string) => (await open(name)).cutPower());

program
  .command('down')
  .description('removes a lab with all its guests and their disks')
  .argument('<lab>')
  .action((lab: string) => labDown(lab, console.log));

program
  .command('images')
  .description('makes the images that are missing, and prints their folders')
  .action(async () => {
    for (const recipe of RECIPES) console.log(await imageOf(recipe));
  });

await program.parseAsync().catch((error: unknown) => program.error(messageOf(error)));

function readMib(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('Expected a number such as 512.');
  return Number(text);
}

function partsOf(name: string): [lab: string, host: string] {
  const [lab = '', host = 'node1'] = name.split('/');
  return [lab, host];
}

function open(name: string): Promise<Guest> {
  return Guest.open(...partsOf(name));
}
