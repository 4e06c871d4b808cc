/** Runs the programs that a node needs, and checks that HAProxy and Unbound take our configurations. */

import { readFile } from 'node:fs/promises';
import { BUILT_IN_VERSION } from '../../../agents/node/network/cni.ts';
import { findPlugin } from '../../../agents/node/network/cni-runner.ts';
import { jsonOrUndefined } from '../../lib/json-or-undefined.ts';
import { isStatic, sandboxBusybox } from '../../lib/linux/busybox.ts';
import { installCommand, packageName } from '../../lib/linux/packages.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import { CNI_PLUGINS, missingPrerequisites, PROGRAMS } from '../prerequisites.ts';
import { type Finding, failure, orElse, warning } from './finding.ts';
import { tryProgram } from './try-program.ts';
import { checkWireguard } from './wireguard-checks.ts';

/** Keyed by the program's name, which is also that of its package. `flag` prints the version. */
const OPTIONAL_PROGRAMS = {
  unbound: { flag: '-V', use: "the cluster's DNS" },
  keepalived: { flag: '--version', use: 'address pools and --api-address' },
  haproxy: { flag: '-vv', use: 'Ingresses and Gateways' },
  tar: { flag: '--version', use: 'image volumes, backups of volumes and charts' },
} as const;

/** The busybox applets that daemons, watchdogs and pod sandboxes run. */
const APPLETS = ['mkfifo', 'mount', 'mv', 'setsid', 'sh', 'sleep', 'umount', 'usleep'];

/**
 * The minimum version of each program, and the build features (`parts`) that it needs. Each pattern
 * finds the feature in the program's version output.
 */
const BUILDS = {
  // infra-keep-probing needs 1.13. DNS aliases are written as a response policy zone, which needs
  // the respip module.
  unbound: { least: [1, 13], parts: { respip: /^Linked modules:.* respip\b/m } },
  // fd-hard-limit needs 2.6.
  haproxy: {
    least: [2, 6],
    parts: { Lua: /\s\+LUA\s/, OpenSSL: /\s\+OPENSSL\s/, threads: /\s\+THREAD\s/ },
  },
} as const;

type Versioned = keyof typeof BUILDS;

/** A problem with a required program is an error. All other problems are warnings. */
export async function checkPrograms(config: NodeConfig): Promise<Finding[]> {
  const required = await missingPrerequisites(config);
  const findings = await Promise.all([
    required.map(({ what, remedy }) => failure(`missing: ${what}`, remedy)),
    ...PROGRAMS.map((one) => (one.name === 'busybox' ? tryBusybox() : tryRequired(one))),
    ...CNI_PLUGINS.map((plugin) => tryPlugin(plugin, config.cniBinDirs)),
    ...Object.entries(OPTIONAL_PROGRAMS).map(([program, how]) => tryOptional(program, how)),
    checkWireguard(),
  ]);
  return orElse(findings.flat(), 'all programs and CNI plugins run, in versions that fit');
}

async function tryRequired({ name, package: from }: (typeof PROGRAMS)[number]): Promise<Finding[]> {
  const trial = await tryProgram(name, ['-V']);
  if (trial.kind !== 'failed') return [];
  return [failure(`${name} does not run: ${trial.complaint}`, `reinstall ${packageName(from)}`)];
}

async function tryBusybox(): Promise<Finding[]> {
  const trial = await tryProgram('busybox', ['--list']);
  if (trial.kind === 'missing') return [];
  const lacks = (problem: string) => [failure(problem, installCommand(['busybox-static']))];
  if (trial.kind === 'failed') return lacks(`busybox does not run: ${trial.complaint}`);
  const missing = APPLETS.filter((applet) => !trial.said.split('\n').includes(applet));
  if (missing.length > 0) return lacks(`busybox is built without ${missing.join(', ')}`);
  const path = sandboxBusybox();
  if (isStatic(await readFile(path))) return [];
  return lacks(
    `${path} needs shared libraries, so no pod's sandbox (its pause container) can start`,
  );
}

/** Runs a CNI plugin with the operation VERSION, and checks that it supports our version. */
async function tryPlugin(type: string, directories: readonly string[]): Promise<Finding[]> {
  const path = await findPlugin(type, directories).catch(() => undefined);
  if (path === undefined) return [];
  const input = JSON.stringify({ cniVersion: BUILT_IN_VERSION });
  const trial = await tryProgram(path, [], { input, env: { CNI_COMMAND: 'VERSION' } });
  const answer = trial.kind === 'ran' ? jsonOrUndefined(trial.said) : undefined;
  const { supportedVersions: versions } = (answer ?? {}) as { supportedVersions?: unknown };
  if (Array.isArray(versions) && versions.includes(BUILT_IN_VERSION)) return [];
  const problem =
    trial.kind === 'failed'
      ? `does not run: ${trial.complaint}`
      : `does not support version ${BUILT_IN_VERSION} of CNI`;
  const remedy = `remove that file, and install the plugins with: ${installCommand(['containernetworking-plugins'])}`;
  return [failure(`the CNI plugin ${path} ${problem}`, remedy)];
}

async function tryOptional(
  program: string,
  { flag, use }: { readonly flag: string; readonly use: string },
): Promise<Finding[]> {
  const trial = await tryProgram(program, [flag]);
  if (trial.kind === 'missing')
    return [warning(`missing: the program "${program}", for ${use}`, installCommand([program]))];
  // An Unbound that lacks the version flag fails and prints its usage. That text contains the
  // version too, so the output is evaluated even after a failure.
  if (isVersioned(program)) return evaluateBuild(program, trial.said);
  if (trial.kind === 'ran') return [];
  const problem = `${program} does not run, which breaks ${use}: ${trial.complaint}`;
  return [warning(problem, `reinstall ${program}`)];
}

/** Checks a program's version and build features. `said` is its version output. Pure. */
export function evaluateBuild(program: Versioned, said: string): Finding[] {
  const { least, parts } = BUILDS[program];
  const use = OPTIONAL_PROGRAMS[program].use;
  const remedy = `install a newer package of ${program}, such as that of Debian 12, and remove any other ${program} from the PATH`;
  const [, version, major, minor] = /\bversion ((\d+)\.(\d+)\S*)/i.exec(said) ?? [];
  if (version === undefined) {
    return [warning(`${program} does not tell its version: ${said.split('\n')[0]}`, remedy)];
  }
  if ((Number(major) - least[0] || Number(minor) - least[1]) < 0) {
    const detail = `${program} ${version} is too old for ${use}: ${least.join('.')} or later is needed`;
    return [warning(detail, remedy)];
  }
  const lacking = Object.entries(parts).flatMap(([name, sign]) => (sign.test(said) ? [] : name));
  if (lacking.length === 0) return [];
  const detail = `${program} ${version} is built without ${lacking.join(' and ')}, which breaks ${use}`;
  return [warning(detail, remedy)];
}

const isVersioned = (program: string): program is Versioned => program in BUILDS;
