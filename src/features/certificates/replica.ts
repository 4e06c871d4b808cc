/** What certificates add to a replica. */

import type { ReplicaExtension } from '../../extension/feature.ts';
import { createTlsCertificatesController } from './cluster/tls-certificates-controller.ts';
import { ROLES } from './roles.ts';

export const replica: ReplicaExtension = {
  roles: ROLES,
  start: () => ({ controllers: ({ deps }) => [createTlsCertificatesController(deps)] }),
};
