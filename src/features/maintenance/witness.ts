/** What upgrades add to a witness: it relays the clusters' orders to its machine's installer. */

import type { WitnessExtension } from '../../extension/feature.ts';
import { FAULTS_MAX, HEALTH_ORDER } from './protocol/health.ts';
import { INSTALLER_ORDER } from './protocol/installer.ts';
import type { UpgradeRelay } from './witness/relay.ts';

export const witness: WitnessExtension = {
  start({ root, clock, sites }) {
    let relay: UpgradeRelay | undefined;
    // A new version fails its trial if this list gains an entry that it lacked before the upgrade.
    const faults = () =>
      sites()
        .filter(({ state }) => state === 'failing' || state === 'starting')
        .map(({ id }) => `site ${id}`)
        .slice(0, FAULTS_MAX);
    return ({ id, mesh, orders }) => {
      orders.serve(INSTALLER_ORDER, async (order, signal) => {
        const { UpgradeRelay, packagedInstaller } = await import('./witness/relay.ts');
        relay ??= new UpgradeRelay({ clock, sites, installer: packagedInstaller(root) });
        return relay.obey(id, order, signal);
      });
      orders.serve(HEALTH_ORDER, async () => ({
        incarnation: String(mesh.incarnation),
        faults: faults(),
      }));
    };
  },
};
