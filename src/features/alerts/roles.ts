/** The RBAC rules of this feature's controllers, by service account name. */

import { EVENTS } from '../../../agents/cluster/common/controller.ts';

export const ROLES = {
  'alerts-controller': `
    read skein.io alertreceivers
    patch skein.io alertreceivers/status
    read core secrets
    ${EVENTS}`,
};
