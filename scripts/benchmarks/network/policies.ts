/** The time to program 10,000 Services and 1,000 NetworkPolicies over 1,000 pods, and one change of a policy. */

import { runCommand } from '../../../src/lib/linux/command.ts';
import type { Row } from '../common/report.ts';
import type { NetworkBenchPart } from './part.ts';

const PROGRAM = new URL('policies-node.ts', import.meta.url).pathname;
const DEADLINE_MS = 300_000;

/** Measures a node whose podCIDR is full, and one with all pods, which a /24 cannot hold. */
export const benchPolicies: NetworkBenchPart = async ({ quick }) => {
  const count = quick ? 100 : 1000;
  const rows: Row[] = [];
  for (const nodes of quick ? [4] : [4, 1]) {
    const sizes = [count, 10 * count, nodes].map(String);
    const args = ['--net', process.execPath, '--expose-gc', PROGRAM, ...sizes];
    rows.push(
      ...(JSON.parse(await runCommand('unshare', args, { deadlineMs: DEADLINE_MS })) as Row[]),
    );
  }
  return rows;
};
