/** The kernel check of `skein doctor`, on this kernel and on ones that lack a part. */

import { glob, readFile } from 'node:fs/promises';
import t from 'tap';
import { tableId } from '../../../agents/node/common/nftables/table.ts';
import { describeRefusals } from '../../../agents/node/common/rules-condition.ts';
import { type Attempt, checkKernel } from '../../../src/host/doctor/kernel-checks.ts';
import { ruleSamples, type SampleOptions } from '../../../src/host/doctor/rule-samples.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { resolveConfig } from '../../../src/settings/config.ts';

const DEFAULTS: SampleOptions = {
  ...resolveConfig({ flags: { nodeName: 'node1' }, environment: {} }).config,
  families: ['IPv4'],
};
const SAMPLES = ruleSamples({ ...DEFAULTS, families: ['IPv4', 'IPv6'] });
/** The expressions of nf_tables itself. Any other is taken for a module of its own. */
const CORE = 'bitwise byteorder cmp dynset exthdr immediate lookup meta payload range rt'.split(
  ' ',
);
const FAMILIES: Record<string, string> = { ip: 'ipv4', ip6: 'ipv6' };

const compiled = new Map<string, Promise<string>>();

/** The parts of the kernel that a script needs, by the expressions that nft makes of it. */
async function partsOf(script: string): Promise<Set<string>> {
  const command = ['--net', 'nft', '--debug=netlink', '-f', '-'];
  const code = compiled.get(script) ?? runCommand('unshare', command, { input: script });
  compiled.set(script, code);
  const [, word = ''] = /table (\w+)/.exec(script) ?? [];
  const family = FAMILIES[word] ?? word;
  const parts = new Set(['nf_tables']);
  if (word !== 'ip' && / hook /.test(script)) parts.add(`CONFIG_NF_TABLES_${family.toUpperCase()}`);
  if (/hook egress/.test(script)) parts.add('CONFIG_NETFILTER_EGRESS');
  for (const [, type] of script.matchAll(/type (\w+) hook/g)) {
    if (type !== 'filter') parts.add(`nft_chain_${type}`);
  }
  for (const [, name = ''] of (await code).matchAll(/^ {2}\[ (\w+)/gm)) {
    const suffix = ['fib', 'reject'].includes(name) ? `_${family}` : '';
    if (!CORE.includes(name)) parts.add(`nft_${name}${suffix}`);
  }
  return parts;
}

const without =
  (part: string): Attempt =>
  async (command, script) => {
    const needs = script === undefined ? command.includes(part) : (await partsOf(script)).has(part);
    return needs ? 'Error: Could not process rule: No such file or directory' : undefined;
  };

t.test('doctor: this kernel takes the rules for each choice of families', async (t) => {
  for (const families of [['IPv4'], ['IPv6'], ['IPv6', 'IPv4']] as const) {
    const findings = await checkKernel(ruleSamples({ ...DEFAULTS, families }));
    t.match(findings, [{ level: 'ok' }], families.join());
  }
});

t.test('doctor: each part that any rule needs is named, with each feature it breaks', async (t) => {
  const needs = await Promise.all(SAMPLES.map(({ script }) => partsOf(script)));
  const parts = new Set(needs.flatMap((set) => [...set]));
  t.ok(parts.has('nft_fib_inet') && parts.has('nft_numgen'), [...parts].join(' '));
  for (const part of parts) {
    const findings = await checkKernel(SAMPLES, without(part));
    t.strictSame(
      findings.map(({ detail }) => detail.replace(/^Linux \S+ lacks the (module|option) /, '')),
      SAMPLES.filter((_, at) => needs[at]?.has(part)).map(
        ({ feature }) => `${part}, which breaks ${feature}`,
      ),
      part,
    );
  }
});

t.test('doctor: a lack is an error if the settings need the feature', async (t) => {
  const check = (part: string, options: Partial<SampleOptions> = {}) =>
    checkKernel(ruleSamples({ ...DEFAULTS, ...options }), without(part));
  const error = {
    level: 'error',
    detail: /breaks NetworkPolicy$/,
    remedy: 'modprobe -a nft_fib_inet;',
  };
  t.match(await check('nft_fib_inet'), [error]);
  t.match(await check('nft_fib_inet', { networkPolicy: false }), [{ level: 'warning' }]);
  t.match(await check('nft_fib_ipv6'), [{ level: 'warning' }]);
  t.match(await check('nft_fib_ipv6', { families: ['IPv6'] }), [{ level: 'error' }]);
  t.match(await check('vxlan'), [{ level: 'error', detail: 'vxlan, which breaks the tunnel' }]);
});

t.test('doctor: a refusal that no missing part explains is quoted', async (t) => {
  const broken = SAMPLES.slice(0, 1).map((sample) => ({
    ...sample,
    script: `${sample.script}add rule ip skein services jump nowhere\n`,
  }));
  t.match(await checkKernel(broken), [{ level: 'error', detail: /for Services.*jump nowhere/ }]);
});

t.test('doctor: every table of the agents has a sample, and words for its refusal', async (t) => {
  // The proxy's, whose family is computed.
  const tables = new Set(['ip skein', 'ip6 skein']);
  for await (const file of glob(`${import.meta.dirname}/../../../{agents,src/node}/**/*.ts`)) {
    const source = await readFile(file, 'utf8');
    for (const [, family, name] of source.matchAll(/family: '(\w+)',\s+name: '(skein[\w-]*)'/g)) {
      tables.add(`${family} ${name}`);
    }
  }
  t.strictSame(SAMPLES.map(({ table }) => tableId(table)).sort(), [...tables].sort());
  for (const { table } of SAMPLES) t.ok(describeRefusals([{ table, cause: '' }]), table.name);
});
