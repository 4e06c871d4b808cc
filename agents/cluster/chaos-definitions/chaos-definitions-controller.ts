/** Installs the definitions of chaos experiments, unless they exist, and the rights of editors. */

import { CHAOS_KINDS, type ChaosKind } from '../../../src/resources/chaos/kinds.ts';
import { API_SERVER } from '../../common/identity.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';
import { type PreinstallOptions, preinstall } from '../common/preinstall.ts';
import { EDIT_ROLE, ensureEditRole } from './edit-role.ts';

/** Counts the released changes of the definitions, which src/resources/chaos/schemas/ has. */
export const REVISION = 2;

const NAME = 'chaos-definitions';

/** Creates the controller. */
export function createChaosDefinitionsController(deps: ControllerDeps, options: PreinstallOptions) {
  const load = async (kind: ChaosKind) =>
    (await import('../../../src/resources/chaos/schemas/index.ts')).definitionOf(kind);
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, (context) =>
    preinstall(context, {
      ...options,
      name: NAME,
      revision: REVISION,
      kinds: CHAOS_KINDS,
      load,
      object: {
        kind: 'ClusterRole',
        name: EDIT_ROLE,
        ensure: () => ensureEditRole(context.client),
      },
    }),
  );
}
