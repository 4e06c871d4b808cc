/** Renders keepalived.conf(5): one VRRPv3 router (RFC 5798) for each address. Pure. */

import { familyOf, hostCidr } from '../../../src/lib/ip.ts';
import { routerSlot } from '../../common/address-pools.ts';
import type { VirtualRouter } from './plan.ts';

/** A backup takes over after three to four of these intervals without an advertisement. */
export const ADVERT_MS = 300;

/** Holds 1 while this node's API does not work, otherwise 0; see api-tracker.ts. */
export const API_FAULT_FILE = 'api-fault';

const ROUTER_IDS = 255;
/** The first of 64 groups in 224.0.0.0/24, which switches flood and routers never forward. */
const FIRST_GROUP = 160;

/**
 * Gratuitous announcements are repeated a second after a takeover, after a partition has healed,
 * and every 30 s. The process is favoured by the scheduler, so that load moves no address.
 */
const GLOBALS = `global_defs {
  vrrp_version 3
  vrrp_priority -20
  max_auto_priority -1
  dynamic_interfaces
  vrrp_garp_master_repeat 2
  vrrp_garp_master_delay 1
  vrrp_garp_lower_prio_repeat 2
  vrrp_garp_lower_prio_delay 1
  vrrp_garp_master_refresh 30
  vrrp_higher_prio_send_advert true
}
`;

/** The whole configuration; `directory` is keepalived's. */
export function keepalivedConfig(routers: readonly VirtualRouter[], directory: string): string {
  const tracker = `track_file api {
  file "${directory}/${API_FAULT_FILE}"
  weight 0
  init_file 1
}
`;
  const head = routers.some(({ isApi }) => isApi) ? GLOBALS + tracker : GLOBALS;
  return head + routers.map(instanceOf).sort().join('');
}

/**
 * Renders one `vrrp_instance`. Using our own multicast groups lifts the limit of 255 router ids,
 * and separates these routers from other VRRP routers on the link, which use 224.0.0.18 and
 * ff02::12. The label (IPv4) or `preferred_lft 0` (IPv6) keeps the address from being mistaken for
 * the node's own address.
 */
function instanceOf({ address, device, priority, isApi, isContested }: VirtualRouter): string {
  const slot = routerSlot(address);
  const group = FIRST_GROUP + Math.floor(slot / ROUTER_IDS);
  const isIpv4 = familyOf(address) === 'IPv4';
  return `vrrp_instance ${address} {
  state BACKUP
  nopreempt
  interface ${device}
  mcast_dst_ip ${isIpv4 ? `224.0.0.${group}` : `ff02::736b:${group.toString(16)}`}
  virtual_router_id ${1 + (slot % ROUTER_IDS)}
  priority ${priority}
  advert_int ${ADVERT_MS / 1000}
  virtual_ipaddress {
    ${hostCidr(address)} ${isIpv4 ? 'label skein-lb' : 'preferred_lft 0'}
  }
${isContested ? '  garp_master_refresh 1\n' : ''}${isApi ? '  track_file {\n    api\n  }\n' : ''}}
`;
}
