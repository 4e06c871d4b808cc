/** The flags of `skein import`. */

import type { Command } from 'commander';
import { localCommand, outputOption } from '../../../cli/arguments.ts';

/** Adds the command to `program`. */
export function addImportCommand(program: Command): void {
  localCommand(program, 'import', 'plan the move of a k3s or Kubernetes cluster, or copy it')
    .requiredOption('--kubeconfig <path>', 'the kubeconfig of the old cluster')
    .option('--context <name>', 'the context of the old cluster in that file')
    .option('--to-kubeconfig <path>', "Skein's kubeconfig, in place of this machine's node")
    .option('--to-context <name>', 'the kubeconfig context of the Skein cluster')
    .option(
      '--apply',
      'copy the objects and the data of claims; when repeated, copy what has changed',
    )
    .option('--copy-image <image>', 'an image with busybox, for the pods that read the old volumes')
    .addOption(outputOption())
    .action(async (_flags, command) => (await import('../command.ts')).runImport(command));
}
