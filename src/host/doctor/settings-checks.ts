/** Valid settings that this node cannot obey, in the words with which its start warns of them. */

import { podsWithoutAddress } from '../../settings/node-settings.ts';
import { reserveProblems } from '../../settings/reserve-problems.ts';
import type { NodeConfig, SettingKey } from '../../settings/settings.ts';
import { dormantSettings, unusedSettings } from '../../settings/worker-settings.ts';
import { type Finding, fromMessage } from './finding.ts';

type NodeFacts = {
  readonly clusterCidrs: readonly string[];
  readonly isWorker: boolean;
  /** The health checks of the running node, which the check `node` shows. */
  readonly health: readonly { readonly detail?: string | undefined }[];
};

/** Returns no finding for settings that are all obeyed. */
export async function checkSettings(
  config: NodeConfig,
  given: ReadonlySet<SettingKey>,
  { clusterCidrs, isWorker, health }: NodeFacts,
): Promise<Finding[]> {
  const problems = [
    await podsWithoutAddress(config, clusterCidrs),
    ...reserveProblems(config),
    isWorker ? await unusedSettings(config, given) : undefined,
  ];
  const findings = problems
    .filter((text) => text !== undefined)
    .filter((text) => !health.some(({ detail }) => detail?.includes(text)))
    .map((text) => fromMessage('warning', text, 'remove it'));
  // A node that may be promoted should keep these, so there is nothing to mend.
  const dormant = isWorker ? dormantSettings(given) : undefined;
  return dormant === undefined ? findings : [...findings, { level: 'ok', detail: dormant }];
}
