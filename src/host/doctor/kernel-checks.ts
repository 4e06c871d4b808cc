/**
 * Tries out the kernel features that a node needs, each in a temporary network namespace. A list of
 * modules would not do, since it omits features that are built into the kernel. If the kernel
 * refuses an nftables table, its expressions are tried one by one to name the missing part.
 */

import { release } from 'node:os';
import { firstComplaint } from '../../../agents/node/common/nftables/rule-health.ts';
import type { NftTable } from '../../../agents/node/common/nftables/table.ts';
import { messageOf } from '../../lib/errors.ts';
import { runCommand } from '../../lib/linux/command.ts';
import { type Finding, failure, orElse, warning } from './finding.ts';
import type { RuleSample } from './rule-samples.ts';

/** Runs a command in a new network namespace. Resolves with its error, if it fails. */
export type Attempt = (command: readonly string[], input?: string) => Promise<string | undefined>;

/** A part of the kernel: a module, or (in capitals) a build option. */
type KernelPart = {
  /** `*` stands for the table's family, spelled as in module names (see FAMILIES). */
  readonly name: string;
  /** Matches an nftables script that needs this part. */
  readonly usedBy: RegExp;
  /**
   * The body of a test chain that needs this part and no other. Most are plain rules without a
   * hook, so that they do not depend on a chain type as well.
   */
  readonly chain: string;
};

const FAMILIES: Readonly<Record<NftTable['family'], string>> = {
  ip: 'ipv4',
  ip6: 'ipv6',
  inet: 'inet',
  netdev: 'netdev',
};

/** The parts that can be missing separately. All other expressions belong to nf_tables itself. */
const PARTS: readonly KernelPart[] = [
  { name: 'nft_chain_nat', usedBy: /type nat hook/, chain: 'type nat hook output priority 0' },
  {
    name: 'CONFIG_NETFILTER_EGRESS',
    usedBy: /hook egress/,
    chain: 'type filter hook egress device "lo" priority 0',
  },
  { name: 'nft_ct', usedBy: / ct /, chain: 'ct state new' },
  { name: 'nft_nat', usedBy: / [ds]nat (ip6? )?to /, chain: 'meta l4proto tcp dnat to :1' },
  { name: 'nft_masq', usedBy: / masquerade\b/, chain: 'masquerade' },
  { name: 'nft_numgen', usedBy: / numgen /, chain: 'numgen random mod 2 0' },
  { name: 'nft_fib_*', usedBy: / fib /, chain: 'fib daddr type local' },
  { name: 'nft_reject_*', usedBy: / reject\b/, chain: 'reject' },
  { name: 'nft_counter', usedBy: / counter\b/, chain: 'counter' },
];

const LINKS = [
  { name: 'veth', feature: 'the network of every pod', settings: [] },
  { name: 'vxlan', feature: 'the tunnel between nodes', settings: ['id', '1', 'dstport', '4789'] },
];

const NFT = ['nft', '-f', '-'];
/** An attempt may load kernel modules, which takes a long time on an emulated machine. */
const ATTEMPT_DEADLINE_MS = 180_000;

const inNamespace: Attempt = (command, input = '') =>
  runCommand('unshare', ['--net', ...command], { input, deadlineMs: ATTEMPT_DEADLINE_MS }).then(
    () => undefined,
    messageOf,
  );

/** Rejects if the attempts themselves cannot run. */
export async function checkKernel(
  samples: readonly RuleSample[],
  attempt: Attempt = inNamespace,
): Promise<Finding[]> {
  const obstacle = await attempt(['sh', '-c', 'ip -V && nft -v']);
  if (obstacle !== undefined) throw new Error(obstacle);
  const findings: Finding[] = [];
  for (const { name, feature, settings } of LINKS) {
    if ((await attempt(['ip', 'link', 'add', 'type', name, ...settings])) === undefined) continue;
    findings.push(failure(describeLack([name], feature), remedyFor([name])));
  }
  for (const sample of samples) {
    const refusal = await attempt(NFT, sample.script);
    if (refusal === undefined) continue;
    const missing = await missingParts(sample, attempt);
    const finding = sample.isNeeded ? failure : warning;
    findings.push(
      missing.length > 0
        ? finding(describeLack(missing, sample.feature), remedyFor(missing))
        : finding(
            `Linux ${release()} or nft refuses the rules for ${sample.feature}: ${firstComplaint(refusal)}`,
            'use a kernel and nftables at least as new as those of Debian 12 (6.1 and 1.0.6)',
          ),
    );
  }
  return orElse(findings, `Linux ${release()} has veth and VXLAN, and takes all nftables rules`);
}

async function missingParts({ table, script }: RuleSample, attempt: Attempt): Promise<string[]> {
  const lacks = async (chain: string, family = table.family): Promise<boolean> =>
    (await attempt(NFT, `table ${family} probe {\nchain one {\n${chain};\n}\n}\n`)) !== undefined;
  const family = FAMILIES[table.family];
  if (await lacks('accept', 'ip')) return ['nf_tables'];
  // An empty table can be created even in a family that the kernel lacks. Only a base chain shows
  // whether the family is supported.
  const hook = table.family === 'netdev' ? 'ingress device "lo"' : 'input';
  if (await lacks(`type filter hook ${hook} priority 0`)) {
    return [`CONFIG_NF_TABLES_${family.toUpperCase()}`];
  }
  const missing: string[] = [];
  for (const { name, usedBy, chain } of PARTS) {
    if (usedBy.test(script) && (await lacks(chain))) missing.push(name.replace('*', family));
  }
  return missing;
}

const isOption = (name: string): boolean => name.startsWith('CONFIG_');

function describeLack(names: readonly string[], feature: string): string {
  const parts = names.map((name) => `the ${isOption(name) ? 'option' : 'module'} ${name}`);
  return `Linux ${release()} lacks ${parts.join(' and ')}, which breaks ${feature}`;
}

function remedyFor(names: readonly string[]): string {
  if (names.some(isOption))
    return "boot a kernel that is built with these features, such as Debian's";
  return `modprobe -a ${names.join(' ')}; if that fails, look for a line that blocks the module in /etc/modprobe.d, install the kernel's extra modules (linux-modules-extra, kernel-modules-extra), or reboot after a kernel update`;
}
