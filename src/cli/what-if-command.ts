/** `skein what-if`: forecasts which workloads stop if a machine dies, and for how long. */

import type { Command } from 'commander';
import type { Forecast, MachineForecast, Outage } from '../contracts/what-if.ts';
import { callControl, controlSocketPath } from '../control/client.ts';
import { localCommand, outputOption } from './arguments.ts';
import {
  type AccessFlags,
  askApi,
  kubectlFlagsOf,
  PROBING_DEADLINE_MS,
  usesKubeconfig,
  withKubeconfig,
} from './cluster-access.ts';
import { remedyLines } from './describe-why.ts';
import { describeObject, escapeControls, sayAside, sayVerbatim, toJson } from './output.ts';

type Flags = AccessFlags & { readonly output: string; readonly site?: string };

export function addWhatIfCommand(program: Command): void {
  const about =
    'forecast which workloads stop if a machine dies now, and for how long; exits with 1 if one is down for over a minute, or the quorum is lost';
  withKubeconfig(localCommand(program, 'what-if', about))
    .argument('[node]', 'a node or a witness; without it, each machine in turn')
    .addOption(outputOption())
    .option('--site <name>', 'ask this site of the hub, through kubectl')
    .action(async (node: string | undefined, flags: Flags, command: Command) => {
      const isRemote = flags.site !== undefined || usesKubeconfig(command);
      const question = node === undefined ? {} : { node };
      if (flags.site !== undefined && flags.output === 'text')
        sayAside(`Asking the site ${flags.site}. Commands below are meant for it.`);
      const forecast = isRemote
        ? await askApi<Forecast>(
            { ...flags, ...(await kubectlFlagsOf(command)) },
            'what-if',
            question,
          )
        : await callControl<Forecast>(controlSocketPath(flags.dataDir), {
            method: 'POST',
            path: '/what-if',
            body: question,
            deadlineMs: PROBING_DEADLINE_MS,
          });
      sayVerbatim(flags.output === 'json' ? toJson(forecast) : describeForecast(forecast));
      if (forecast.risk !== 'ok') process.exitCode = 1;
    });
}

function describeForecast({ machines, isComplete }: Forecast): string {
  const blocks = machines.map((machine) => machineLines(machine).join('\n'));
  const scope = isComplete ? [] : ['This covers the workloads that you may get.'];
  return [...blocks, ...scope].join('\n\n');
}

function machineLines(forecast: MachineForecast): string[] {
  const { machine, risk, summary, quorumLoss, outages, outageCount } = forecast;
  const more = outageCount - outages.length;
  return [
    escapeControls(`${risk}: ${summary}`),
    ...indented([
      ...(quorumLoss ? [escapeControls(quorumLoss.cause)] : []),
      ...(quorumLoss?.remedies.flatMap(remedyLines) ?? []),
      ...outages.flatMap(outageLines),
      ...(more > 0 ? [escapeControls(`and ${more} more; see: skein what-if ${machine}`)] : []),
    ]),
  ];
}

function outageLines({ workload, downtime, cause, remedies }: Outage): string[] {
  return [
    escapeControls(`${describeObject(workload)}: ${downtime}`),
    escapeControls(`  ${cause}.`),
    ...remedies.flatMap(remedyLines),
  ];
}

function indented(lines: readonly string[]): string[] {
  return lines.map((line) => `  ${line}`);
}
