/** Models and scripts for tests of the proxy's rules. */

import { renderTransaction } from '../../../../agents/node/common/nftables/script.ts';
import type { Fragment } from '../../../../agents/node/common/nftables/table.ts';
import { Ruleset } from '../../../../agents/node/common/nftables/transaction.ts';
import { tableOf } from '../../../../agents/node/proxy/ruleset.ts';
import type { ServicePortModel } from '../../../../agents/node/proxy/service-model.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';

export const ONE = { ip: '10.244.1.2', port: 8080, mayBeLocal: true };
export const TWO = { ip: '10.244.2.2', port: 8080, mayBeLocal: false };

/** A Service port; `backends` serve all traffic unless the other lists are given. */
export function portModel(more: Partial<ServicePortModel> = {}): ServicePortModel {
  const { backends = [ONE, TWO] } = more;
  return {
    id: 'default/web/tcp/80',
    family: 'IPv4',
    protocol: 'tcp',
    clusterIps: ['10.96.0.10'],
    externalIps: [],
    poolIps: [],
    port: 80,
    nodePort: undefined,
    affinitySeconds: undefined,
    backends,
    externalBackends: backends,
    clusterBackends: backends,
    externalLocal: false,
    ...more,
  };
}

/** The script that changes an owner's fragment in `ip skein`. */
export function scriptOf(fragment: Fragment, before?: Fragment): string {
  const ruleset = new Ruleset();
  atOnce(ruleset.change(new Map([['owner', before]])));
  const transaction = atOnce(ruleset.change(new Map([['owner', fragment]])));
  return atOnce(renderTransaction(tableOf('IPv4'), transaction));
}
