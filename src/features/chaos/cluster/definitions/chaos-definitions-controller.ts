/**
 * Installs the chaos CustomResourceDefinitions unless they exist, and the ClusterRole that lets
 * editors write experiments.
 */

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

/** The revision of the definitions. It must be raised in every release that changes them. */
export const REVISION = 3;

const NAME = 'chaos-definitions';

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
