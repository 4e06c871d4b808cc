/** `skein lab hollow ...`: workers without containers, and their faults. */

import type { Command } from 'commander';
import { wholeNumber } from './arguments.ts';
import { sayAside } from './output.ts';

type Named = { readonly name: string };
/** Adds a subcommand with the common options of a lab. */
type AddCommand = (parent: Command, usage: string, description: string) => Command;

const load = () => import('../lab/index.ts');

/** Adds `skein lab hollow` and its subcommands. */
export function addHollowCommands(lab: Command, sub: AddCommand): void {
  const hollow = sub(
    lab,
    'hollow',
    'add workers without containers, many in a process, and wait until they are Ready',
  )
    .option('--nodes <n>', 'number of hollow workers afterwards, 1 to 2000', wholeNumber, 100)
    .option('--zones <n>', 'number of zones that they are spread over (default: 3)', wholeNumber)
    .action(async ({ name, nodes, zones }: Named & { nodes: number; zones?: number }) => {
      await (await load()).labHollow({ name, nodes, zones, report: sayAside });
    });
  const fault = (verb: string, description: string) =>
    sub(hollow, verb, description)
      .argument('<workers...>', 'such as hollow7, hollow1-100, zone-b or all')
      .hook('preAction', (command) => {
        const [early] = hollow.options.filter(
          (option) => hollow.getOptionValueSource(option.attributeName()) === 'cli',
        );
        if (early) command.error(`error: ${early.long} cannot stand before "${verb}"`);
      });
  fault('kill', 'end hollow workers as if their processes were killed')
    .option('--whole-host', 'as in a power cut: their addresses do not answer either')
    .action(async (workers: string[], options: Named & { wholeHost?: boolean }) => {
      await (await load()).labHollowKill(options.name, workers, options);
    });
  fault('start', 'start killed hollow workers, all at once').action(
    async (workers: string[], { name }: Named) => (await load()).labHollowStart(name, workers),
  );
  fault('cut', 'cut hollow workers off from the cluster').action(
    async (workers: string[], { name }: Named) => (await load()).labHollowCut(name, workers),
  );
  fault('heal', 'end the cuts of hollow workers').action(
    async (workers: string[], { name }: Named) => (await load()).labHollowHeal(name, workers),
  );
}
