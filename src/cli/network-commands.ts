/** `skein network`: changes of the cluster's address ranges. */

import type { Command } from 'commander';
import { callControl, controlSocketPath } from '../control/client.ts';
import type { CidrSettings } from '../settings/cluster-cidrs.ts';
import { localCommand } from './arguments.ts';
import { clusterCommand, nodeToChange } from './node-access.ts';
import { say } from './output.ts';

type AddOptions = Partial<CidrSettings> & { readonly dataDir: string };

/** The change waits for a quorum. */
const DEADLINE_MS = 20_000;

export function addNetworkCommands(program: Command): void {
  const network = program
    .command('network')
    .description('change the address ranges of pods and Services');
  localCommand(
    network,
    'add-family',
    'add IPv6 to an IPv4 cluster, or IPv4 to an IPv6 cluster; cannot be undone',
  )
    .option(
      '--cluster-cidr <range>',
      'addresses of pods in the new family (default: fd00:10:244::/56 or 10.244.0.0/16)',
    )
    .option(
      '--service-cidr <range>',
      'addresses of Services in the new family (default: fd00:10:96::/112 or 10.96.0.0/16)',
    )
    .requiredOption('--yes', 'confirm the change')
    .action(addFamily);
  clusterCommand(
    network,
    'add-range <range>',
    'add addresses for the pods of further nodes, such as 10.245.0.0/16; nothing restarts',
  ).action(addRange);
}

async function addRange(cidr: string, _flags: object, command: Command): Promise<void> {
  const { name } = await nodeToChange(command).ask<{ name: string }>({
    method: 'POST',
    path: '/network/pod-ranges',
    body: { cidr },
    deadlineMs: DEADLINE_MS,
  });
  say(`${cidr} is a pod range of the cluster (PodRange ${name})`);
}

async function addFamily({ dataDir, clusterCidr, serviceCidr }: AddOptions): Promise<void> {
  const ranges = await callControl<CidrSettings>(controlSocketPath(dataDir), {
    method: 'POST',
    path: '/network/families',
    body: { clusterCidr, serviceCidr },
    deadlineMs: DEADLINE_MS,
  });
  const lines = [
    `pods:     ${ranges.clusterCidr}`,
    `Services: ${ranges.serviceCidr}`,
    'Now restart Skein on every node, one at a time; containers keep running.',
    'Pods created after that have both families. Services keep theirs until you change ipFamilyPolicy.',
  ];
  say(lines.join('\n'));
}
