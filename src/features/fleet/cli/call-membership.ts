/** What the commands for joining and leaving share: repeatable flags, and the call to their node. */

import { InvalidArgumentError } from 'commander';
import type { NodeAccess } from '../../../cli/node-access.ts';
import { pasteableKubectl, say } from '../../../cli/output.ts';
import { MEMBERSHIP_PATH, type MembershipCommands, type Outcome } from '../kinds/membership.ts';

export type SiteFlags = {
  readonly dataDir: string;
  readonly name?: string;
  readonly label?: Readonly<Record<string, string>>;
  readonly address?: readonly string[];
};

/** Longer than the sum of all timeouts that the node applies during a join. */
const DEADLINE_MS = 180_000;

export function callMembership<Name extends keyof MembershipCommands>(
  node: NodeAccess,
  name: Name,
  order: Parameters<MembershipCommands[Name]>[0],
): Promise<Awaited<ReturnType<MembershipCommands[Name]>>> {
  const request = { path: MEMBERSHIP_PATH + name, body: order, deadlineMs: DEADLINE_MS };
  return node.ask({ method: 'POST', ...request });
}

export const sayOutcome = ({ lines }: Outcome): void => say(pasteableKubectl(lines.join('\n')));

/** Parses a flag that may be repeated, or have values with commas between them. */
export const addValues = (text: string, before: readonly string[] = []): string[] => [
  ...before,
  ...text.split(','),
];

/** As `addValues`, for `key=value`. */
export function addLabels(text: string, before: SiteFlags['label'] = {}): Record<string, string> {
  const labels = new Map(Object.entries(before));
  for (const pair of text.split(',')) {
    const [, key, value = ''] = /^([^=]+)=(.*)$/.exec(pair) ?? [];
    if (key === undefined) throw new InvalidArgumentError('Expected a label such as region=north.');
    if (labels.has(key)) throw new InvalidArgumentError(`The label ${key} is given twice.`);
    labels.set(key, value);
  }
  return Object.fromEntries(labels);
}
