/**
 * Finds valid settings that this node cannot apply. The warnings have the same text as those that
 * the node logs at its start.
 */

import { podsWithoutAddress, withoutServiceProxy } from '../../settings/node-settings.ts';
import { reserveProblems } from '../../settings/reserve-problems.ts';
import type { NodeConfig, SettingKey } from '../../settings/settings.ts';
import { dormantSettings, unusedSettings } from '../../settings/worker-settings.ts';
import { type Finding, fromMessage } from './finding.ts';

type NodeFacts = {
  readonly clusterCidrs: readonly string[];
  readonly isWorker: boolean;
  /**
   * The health checks of the running node. The doctor's check `node` already shows them, so their
   * messages are not repeated here.
   */
  readonly health: readonly { readonly detail?: string | undefined }[];
};

/** Returns no finding if all settings take effect. */
export async function checkSettings(
  config: NodeConfig,
  given: ReadonlySet<SettingKey>,
  { clusterCidrs, isWorker, health }: NodeFacts,
): Promise<Finding[]> {
  const problems = [
    await podsWithoutAddress(config, clusterCidrs),
    withoutServiceProxy(config),
    ...reserveProblems(config),
    isWorker ? await unusedSettings(config, given) : undefined,
  ];
  const findings = problems
    .filter((text) => text !== undefined)
    .filter((text) => !health.some(({ detail }) => detail?.includes(text)))
    .map((text) => fromMessage('warning', text, 'remove it'));
  // A worker that may be promoted to a replica should keep the settings that only take effect then.
  // So they are reported as `ok`, not as a warning.
  const dormant = isWorker ? dormantSettings(given) : undefined;
  return dormant === undefined ? findings : [...findings, { level: 'ok', detail: dormant }];
}
