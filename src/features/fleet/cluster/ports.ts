/** What the fleet's controllers need from the node. ../wiring/ builds these ports at first use. */

import type { AccessPorts } from './access/protocol.ts';
import type { ArtifactPorts } from './artifacts/ports.ts';
import type { BundlePorts } from './bundles/grant.ts';
import type { RolloutPorts } from './rollout/bundle-reconciler.ts';
import type { ServicePorts } from './services/ports.ts';
import type { SitePorts } from './sites/site/site-identity.ts';
import type { SummaryHubPorts } from './summary/summary-hub.ts';
import type { SummarySitePorts } from './summary/summary-site.ts';

export type FleetPorts = SitePorts & {
  readonly artifacts: ArtifactPorts;
  readonly access: AccessPorts;
  readonly summary: SummaryHubPorts & SummarySitePorts;
  readonly services: ServicePorts;
  readonly bundles: BundlePorts;
  readonly rollout: RolloutPorts;
  /**
   * False until the cluster's feature level guarantees that every replica that may become the
   * leader understands per-architecture variants of images.
   */
  canUseVariants(): boolean;
};
