/** The commands by which sites join and leave, as a node serves them. */

import type { MembershipCommands } from '../../../kinds/membership.ts';
import type { CommandComponents } from './command-support.ts';
import {
  acceptSite,
  announceAddresses,
  createToken,
  listTokens,
  readmitSites,
  revokeSite,
  withdrawToken,
} from './hub-commands.ts';
import { rotateHub, rotateSite } from './rotate-commands.ts';
import { joinFleet, leaveFleet } from './site-commands.ts';

/** The commands read from informers, so the caller must pass a read barrier first. */
export function membershipCommands(components: CommandComponents): MembershipCommands {
  return {
    token: (order) => createToken(components, order),
    tokens: async () => ({ tokens: listTokens(components) }),
    withdraw: ({ id }) => withdrawToken(components, id),
    announce: ({ addresses }) => announceAddresses(components, addresses),
    revoke: ({ site }) => revokeSite(components, site),
    accept: (order) => acceptSite(components, order),
    readmit: () => readmitSites(components),
    join: (order) => joinFleet(components, order),
    rotateHub: (order) => rotateHub(components, order),
    rotateSite: () => rotateSite(components),
    leave: () => leaveFleet(components),
  };
}
