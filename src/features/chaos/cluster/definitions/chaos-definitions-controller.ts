/** Installs the definitions of chaos experiments, unless they exist, and the rights of editors. */

import {
  type ControllerDeps,
  controller,
} from '../../../../../agents/cluster/common/controller.ts';
import {
  type PreinstallOptions,
  preinstall,
} from '../../../../../agents/cluster/common/preinstall.ts';
import { API_SERVER } from '../../../../../agents/common/identity.ts';
import { CHAOS_LOADERS } from '../../kinds/index.ts';
import { EDIT_ROLE, ensureEditRole } from './edit-role.ts';

/** Counts the released changes of the definitions. */
export const REVISION = 2;

const NAME = 'chaos-definitions';

/** Creates the controller. */
export function createChaosDefinitionsController(deps: ControllerDeps, options: PreinstallOptions) {
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, (context) =>
    preinstall(context, {
      ...options,
      name: NAME,
      revision: REVISION,
      kinds: CHAOS_LOADERS,
      object: {
        kind: 'ClusterRole',
        name: EDIT_ROLE,
        ensure: () => ensureEditRole(context.client),
      },
    }),
  );
}
