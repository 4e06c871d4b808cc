/** The RBAC rules of this feature's controllers, keyed by service account. */

import { EVENTS } from '../../../agents/cluster/common/controller.ts';
import { LEASE_RULES } from '../../extension/disruption/rules.ts';

export const ROLES = {
  'upgrade-controller': `
    list,watch apiextensions.k8s.io customresourcedefinitions
    list,watch,patch skein.io upgrades
    update skein.io upgrades/status
    list,watch skein.io upgradekeys
    list,watch,patch core nodes
    list,watch core pods
    ${LEASE_RULES}
    ${EVENTS}`,
  'reboot-controller': `
    list,watch apiextensions.k8s.io customresourcedefinitions
    list,watch skein.io rebootpolicies
    update skein.io rebootpolicies/status
    list,watch,patch core nodes
    list,watch core pods
    list,watch policy poddisruptionbudgets
    create core pods/eviction
    ${LEASE_RULES}
    ${EVENTS}`,
};
