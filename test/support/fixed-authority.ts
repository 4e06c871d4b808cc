/** A cluster CA that is never rotated, for the controllers. */

import type { ClusterAuthority } from '../../agents/cluster/common/cluster-authority.ts';

export const fixedAuthority = (pem: string): ClusterAuthority => ({
  bundle: () => pem,
  onChange: () => () => {},
});
