/** Installs the definitions of chaos experiments, unless they exist, and the rights of editors. */

import {
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import {
  loadersOf,
  type PreinstallOptions,
  preinstall,
} from '../../../../../agents/cluster/common/preinstall.ts';
import { API_SERVER } from '../../../../../agents/common/identity.ts';
import { CHAOS_KINDS, type ChaosKind } from '../../kinds/kinds.ts';
import { EDIT_ROLE, ensureEditRole } from './edit-role.ts';

/** Counts the released changes of the definitions, which src/features/chaos/kinds/schemas/ has. */
export const REVISION = 2;

const NAME = 'chaos-definitions';

/** Creates the controller. */
export function createChaosDefinitionsController(deps: ControllerDeps, options: PreinstallOptions) {
  const load = async (kind: ChaosKind) =>
    (await import('../../kinds/schemas/index.ts')).definitionOf(kind);
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, (context) =>
    preinstall(context, {
      ...options,
      name: NAME,
      revision: REVISION,
      kinds: loadersOf(CHAOS_KINDS, load),
      object: {
        kind: 'ClusterRole',
        name: EDIT_ROLE,
        ensure: () => ensureEditRole(context.client),
      },
    }),
  );
}
