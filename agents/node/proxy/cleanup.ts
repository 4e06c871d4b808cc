/** Removes the proxy's rules from a machine. */

import type { Logger } from '../../../src/lib/logger.ts';
import type { Nftables } from '../common/nftables/port.ts';
import { deleteTableScript } from '../common/nftables/script.ts';
import { OWN_API_TABLE } from './api-route.ts';
import { forwardAdmission } from './foreign-rules.ts';
import { legacyFirewall } from './legacy-firewall.ts';
import { endRefusalScript } from './lost-routes.ts';
import { tableOf } from './ruleset.ts';

/** Deletes the proxy's tables, and our rules in Docker's chains. */
export async function removeProxyRules(nftables: Nftables, log: Logger): Promise<void> {
  const families = ['IPv4', 'IPv6'] as const;
  await nftables.run(deleteTableScript(OWN_API_TABLE));
  await nftables.run(endRefusalScript(families));
  for (const family of families) await nftables.run(deleteTableScript(tableOf(family)));
  for (const family of families) {
    await forwardAdmission({ nftables, legacy: legacyFirewall(family), log }, family).withdraw();
  }
}
