/** `skein witness list`, `leave`, `add` and `trust`. `skein join --witness` is in run-witness.ts. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import type { Command } from 'commander';
import { type ControlRequest, callControl, controlSocketPath } from '../control/client.ts';
import type { SiteReport, WitnessReport } from '../control/witness-types.ts';
import { hasCode, SkeinError } from '../lib/errors.ts';
import { WITNESS_DATA_DIR } from '../witness/service-paths.ts';
import { localCommand, oneOf } from './arguments.ts';
import { escapeControls } from './describe-why.ts';
import { formatTable, say } from './output.ts';
import { PACKAGED_PROGRAM, PROGRAM } from './service-unit.ts';

type AtWitness = { readonly dataDir?: string };

/** A change of the members waits for a quorum, and the witness may be far away. */
const CHANGE_DEADLINE_MS = 60_000;

/** Adds the commands to `program`. */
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
    .option('-o, --output <format>', 'text or json', oneOf('text', 'json'), 'text')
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
  witness
    .command('trust <file>')
    .description(
      'on a witness: let its clusters upgrade it with the packages that this public key has signed',
    )
    .action(trust);
  witness
    .command('installer', { hidden: true })
    .description('install packages for the witness; only systemd starts this')
    .action(async () => {
      const { createLogger } = await import('../lib/logger.ts');
      const { runInstallerService } = await import(
        '../features/maintenance/witness/installer-service.ts'
      );
      await runInstallerService(createLogger('info', { node: 'witness' }, { sync: true }));
    });
}

async function trust(path: string): Promise<void> {
  if (PROGRAM !== PACKAGED_PROGRAM || process.getuid?.() !== 0) {
    const text =
      'this needs sudo and the Debian package; upgrade any other witness the way it was installed';
    throw new SkeinError('prerequisite-missing', text);
  }
  const pem = await readFile(path, 'utf8').catch((cause: unknown) => {
    throw new SkeinError('config-invalid', `${path} cannot be read`, { cause });
  });
  const { trustKey } = await import('../features/maintenance/witness/trusted-keys.ts');
  const file = await trustKey(pem);
  say(
    `Each cluster of this witness may now install later packages that this key has signed.\nTo end that, delete ${file}`,
  );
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
    site.port,
    site.metered ? 'metered' : 'normal',
    site.state,
    site.voter === undefined ? undefined : site.voter ? 'yes' : 'no',
    site.replicas === undefined ? undefined : `${site.connected}/${site.replicas}`,
  ]);
  return [
    formatTable(['SITE', 'CLUSTER', 'NAME', 'PORT', 'LINK', 'STATE', 'VOTES', 'CONNECTED'], rows),
    ...sites.flatMap(({ id, problem }) => (problem ? escapeControls(`${id}: ${problem}`) : [])),
  ].join('\n');
}
