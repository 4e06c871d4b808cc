/** `skein ui`: a link that logs a browser in to the console. */

import type { Command } from 'commander';
import { localCommand } from './arguments.ts';
import type { UiFlags } from './ui.ts';

export function addUiCommand(program: Command): void {
  localCommand(program, 'ui', 'print and open a link that logs in to the web console once')
    .option('--kubeconfig <path>', 'log in as the user of this kubeconfig')
    .option('--context <name>', 'log in as the user of this context')
    .option('--no-open', 'do not start a browser')
    .option('--ca', "print the cluster's CA certificate instead")
    .action(async (flags: UiFlags) => (await import('./ui.ts')).runUi(flags));
}
