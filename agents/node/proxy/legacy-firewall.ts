/**
 * iptables-legacy, which nftables neither shows nor changes. Docker uses it where `iptables` is the
 * legacy program. It is run only if its tables are loaded.
 */

import { readFile } from 'node:fs/promises';
import type { IpFamily } from '../../../src/lib/ip.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import type { LegacyFirewall } from './ports.ts';
import { SYNTAX } from './ruleset.ts';

/** Seconds to wait for the xtables lock. */
const WAIT = ['-w', '5'];
const CHAIN = 'DOCKER-USER';

/** The legacy tables of a family in this process's network namespace. */
export function legacyFirewall(family: IpFamily): LegacyFirewall {
  const { ip } = SYNTAX[family];
  const run = (args: readonly string[]): Promise<string> =>
    runCommand(`${ip}tables-legacy`, [...WAIT, ...args]);
  return {
    async list() {
      const tables = await readFile(`/proc/net/${ip}_tables_names`, 'utf8').catch(() => '');
      return tables.split('\n').includes('filter') ? run(['-S']) : undefined;
    },
    async admit(cidrs, comment) {
      const present = matchesWith(await run(['-S', CHAIN]), comment);
      const wanted = cidrs.flatMap((cidr) => [`-s ${cidr}`, `-d ${cidr}`]);
      const accept = ['-m', 'comment', '--comment', comment, '-j', 'ACCEPT'];
      const change = (action: string, match: string) =>
        run([action, CHAIN, ...match.split(' '), ...accept]);
      for (const match of wanted) if (!present.includes(match)) await change('-I', match);
      for (const match of present) if (!wanted.includes(match)) await change('-D', match);
    },
  };
}

/** `-s 10.244.0.0/16` for each rule with the comment in the output of `iptables -S`. */
function matchesWith(listed: string, comment: string): string[] {
  const rules = listed.matchAll(/^-A \S+ (-[sd] \S+) -m comment --comment "?(.*?)"? -j ACCEPT$/gm);
  return [...rules].flatMap(([, match = '', text]) => (text === comment ? match : []));
}
