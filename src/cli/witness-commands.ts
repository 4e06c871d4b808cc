/** `skein witness list`, `leave` and `add`. `skein join --witness` is in run-witness.ts. */

import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import type { Command } from 'commander';
import { type ControlRequest, callControl, controlSocketPath } from '../control/client.ts';
import type { SiteReport, WitnessReport } from '../control/witness-types.ts';
import { hasCode, SkeinError } from '../lib/errors.ts';
import { WITNESS_DATA_DIR } from '../witness/service-paths.ts';
import { localCommand, outputOption } from './arguments.ts';
import { escapeControls, formatTable, say } from './output.ts';

type AtWitness = { readonly dataDir?: string };

/** A change of the members waits for a quorum, and the witness may be far away. */
const CHANGE_DEADLINE_MS = 60_000;

export function addWitnessCommands(program: Command): void {
  const witness = program
    .command('witness')
    .description('manage witnesses: voters without pods, API or keys; see skein join --witness');
  const atWitness = (usage: string, about: string) =>
    witness
      .command(usage)
      .description(about)
      .option(
        '--data-dir <path>',
        `the witness' data directory [SKEIN_DATA_DIR] (default: ${WITNESS_DATA_DIR} for root, else ~/.local/state/skein-witness)`,
      );
  atWitness('list', 'on a witness: show its sites, the clusters that it serves')
    .addOption(outputOption())
    .addHelpText('after', '\nExit code: 1 if a site fails, or is not connected with all replicas.')
    .action(async ({ dataDir, output }: AtWitness & { readonly output: string }) => {
      const request = { method: 'GET', path: '/sites' } as const;
      const report = await askWitness<WitnessReport>(witnessDataDir(dataDir), request);
      say(output === 'json' ? JSON.stringify(report, null, 2) : describeSites(report.sites));
      if (report.sites.some(isUnwell)) process.exitCode = 1;
    });
  atWitness('leave <site>', 'on a witness: leave one cluster, and delete the files of that site')
    .option('--force', 'do not ask the cluster; `skein remove` removes the witness there')
    .action(async (site: string, { dataDir, force }: AtWitness & { readonly force?: true }) => {
      const { id } = await askWitness<SiteReport>(witnessDataDir(dataDir), {
        method: 'POST',
        path: '/sites/leave',
        body: { site, force },
        deadlineMs: CHANGE_DEADLINE_MS,
      });
      say(`site ${id} is gone`);
    });
  localCommand(
    witness,
    'add <address> <peer>',
    'on a node: admit a witness that cannot dial this cluster, or set its address; `skein join --witness` prints the arguments',
  ).action(async (address: string, peer: string, { dataDir }: Required<AtWitness>) => {
    const { node } = await callControl<{ node: string }>(controlSocketPath(dataDir), {
      method: 'POST',
      path: '/witnesses',
      body: { address, peer },
      deadlineMs: CHANGE_DEADLINE_MS,
    });
    say(`witness ${node} is a member, at ${address}`);
  });
}

/** Returns the data directory of this user's witness. */
export function witnessDataDir(flag: string | undefined): string {
  const { SKEIN_DATA_DIR, XDG_STATE_HOME } = process.env;
  const named = flag ?? (SKEIN_DATA_DIR || undefined);
  if (named !== undefined) return named;
  if (process.getuid?.() === 0) return WITNESS_DATA_DIR;
  return `${XDG_STATE_HOME || `${homedir()}/.local/state`}/skein-witness`;
}

/** As `callControl`, with the remedy for a witness that does not run. */
export function askWitness<T>(dataDir: string, request: ControlRequest): Promise<T> {
  const socket = controlSocketPath(dataDir);
  return callControl<T>(socket, request).catch((error: unknown) => {
    if (!hasCode(error, 'peer-unreachable') || (error as Error).cause === undefined) throw error;
    const isOfRoot = process.getuid?.() !== 0 && existsSync('/run/systemd/system');
    const text = `no witness answers at ${socket}: is "skein up --witness" running, and is --data-dir the same?${isOfRoot ? ' For the service use sudo.' : ''}`;
    throw new SkeinError('peer-unreachable', text, { cause: error });
  });
}

const isUnwell = ({ state, connected, replicas }: SiteReport): boolean =>
  state === 'failing' || connected !== replicas;

function describeSites(sites: readonly SiteReport[]): string {
  const rows = sites.map((site) => [
    site.id,
    site.clusterId,
    site.node,
    site.httpsPort === undefined ? site.port : `${site.port},${site.httpsPort}`,
    site.metered ? 'metered' : 'normal',
    site.state,
    site.voter === undefined ? undefined : site.voter ? 'yes' : 'no',
    site.replicas === undefined ? undefined : `${site.connected}/${site.replicas}`,
  ]);
  return [
    formatTable(['SITE', 'CLUSTER', 'NAME', 'PORT', 'LINK', 'STATE', 'VOTES', 'CONNECTED'], rows),
    ...sites.flatMap(({ id, warning, problem = warning }) =>
      problem ? escapeControls(`${id}: ${problem}`) : [],
    ),
  ].join('\n');
}
