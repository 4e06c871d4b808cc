/** Checks that the programs are installed, and that HAProxy and Unbound take our configurations. */

import { messageOf } from '../../lib/errors.ts';
import { runCommand } from '../../lib/linux/command.ts';
import { findProgram } from '../../lib/linux/find-program.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import { missingPrerequisites } from '../prerequisites.ts';
import { type Finding, failure, orElse, warning } from './finding.ts';

/** By the name of program and Debian package. */
const OPTIONAL_PROGRAMS = {
  unbound: "the cluster's DNS",
  keepalived: 'address pools and --api-address',
  haproxy: 'Ingresses and Gateways',
} as const;

/** `flag` prints the version, and the `parts` that the program was built with. */
const BUILDS = {
  // 1.13 has brought infra-keep-probing; aliases are a response policy zone, which respip serves.
  unbound: { flag: '-V', least: [1, 13], parts: { respip: /^Linked modules:.* respip\b/m } },
  // 2.6 has brought fd-hard-limit.
  haproxy: {
    flag: '-vv',
    least: [2, 6],
    parts: { Lua: /\s\+LUA\s/, OpenSSL: /\s\+OPENSSL\s/, threads: /\s\+THREAD\s/ },
  },
} as const;

type Versioned = keyof typeof BUILDS;

/** A required program that is missing is an error; all else is a warning. */
export async function checkPrograms(config: NodeConfig): Promise<Finding[]> {
  const required = await missingPrerequisites(config);
  const findings = required.map(({ what, remedy }) => failure(`missing: ${what}`, remedy));
  for (const [program, use] of Object.entries(OPTIONAL_PROGRAMS)) {
    const path = pathOf(program);
    if (path === undefined) {
      const detail = `missing: the program "${program}", for ${use}`;
      findings.push(warning(detail, `apt-get install ${program}`));
      continue;
    }
    if (!isVersioned(program)) continue;
    // An Unbound without this flag fails with its usage, which names its version as well.
    const said = await runCommand(path, [BUILDS[program].flag]).catch(messageOf);
    findings.push(...evaluateBuild(program, said));
  }
  findings.push(...evaluateWireguard(await observeWireguard()));
  return orElse(findings, 'all programs and CNI plugins are installed, in versions that fit');
}

/** Each of `missing` reads `problem: remedy`. A node works without them, so they are warnings. Pure. */
export function evaluateVolumeSupport(missing: readonly string[]): Finding[] {
  const findings = missing.map((text) => {
    const [problem, ...remedy] = text.split(': ');
    return warning(`${problem}, so this node cannot hold replicated volumes`, remedy.join(': '));
  });
  return orElse(findings, 'the programs and devices for replicated volumes are there');
}

function pathOf(program: string): string | undefined {
  try {
    return findProgram({ program, package: program });
  } catch {
    return undefined;
  }
}

type WireguardParts = { readonly hasTools: boolean; readonly hasDevice: boolean };

async function observeWireguard(): Promise<WireguardParts> {
  const has = (program: string): boolean => pathOf(program) !== undefined;
  const inKernel = () =>
    runCommand('unshare', ['--net', 'ip', 'link', 'add', 'probe', 'type', 'wireguard']).then(
      () => true,
      // Any other failure, such as the lack of root, says nothing about the kernel.
      (error: unknown) => !/Unknown device type|not supported/.test(messageOf(error)),
    );
  return { hasTools: has('wg'), hasDevice: has('wireguard-go') || (await inKernel()) };
}

/** Any node needs WireGuard as soon as one is behind NAT. Pure. */
export function evaluateWireguard({ hasTools, hasDevice }: WireguardParts): Finding[] {
  const missing = (what: string, from: string) =>
    warning(
      `missing: ${what}, for nodes behind NAT and --pod-network-encryption`,
      `apt-get install ${from}`,
    );
  return [
    ...(hasTools ? [] : [missing('the program "wg"', 'wireguard-tools')]),
    ...(hasDevice ? [] : [missing('WireGuard in the kernel or as a program', 'wireguard-go')]),
  ];
}

/** `said` is what the program prints about itself. Pure. */
export function evaluateBuild(program: Versioned, said: string): Finding[] {
  const { least, parts } = BUILDS[program];
  const use = OPTIONAL_PROGRAMS[program];
  const remedy = `install the package ${program} of Debian 12 or later, and remove any other ${program} from the PATH`;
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
