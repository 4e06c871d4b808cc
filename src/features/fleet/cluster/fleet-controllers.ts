/** The controllers of a hub and of a site. Each loads its code when the cluster takes that role. */

import {
  type Controller,
  type ControllerDeps,
  controller,
  type RunController,
} from '../../../../agents/cluster/common/controller.ts';
import { type Trigger, untilAny } from '../../../../agents/common/until-any.ts';
import { formatKey } from '../../../client/keys.ts';
import { HUB_KEY_SECRET } from '../../../membership/hub-key.ts';
import type { FleetPorts } from './ports.ts';

const TRIGGERS = {
  hub: { kind: 'Secret', holds: ({ key }) => formatKey(key) === formatKey(HUB_KEY_SECRET) },
  site: { kind: 'hubs.skein.io', holds: () => true },
} satisfies Record<string, Trigger>;

/** Creates `fleet-hub` and `fleet-site`. */
export function createFleetControllers(
  deps: ControllerDeps,
  loadPorts: (term: number) => Promise<FleetPorts>,
): Controller[] {
  return [
    roleController(deps, 'hub', async (context) => {
      const { runHub } = await import('./sites/hub/run-hub.ts');
      const { hubParts } = await import('./parts.ts');
      const { withLateFailure } = await import('./sites/role-scope.ts');
      const ports = await loadPorts(context.term);
      await runHub(context, ports, hubParts(ports).map(withLateFailure));
    }),
    roleController(deps, 'site', async (context) => {
      const { runSite } = await import('./sites/site/run-site.ts');
      const { siteParts } = await import('./parts.ts');
      const { withLateFailure } = await import('./sites/role-scope.ts');
      const ports = await loadPorts(context.term);
      await runSite(context, ports, siteParts(ports).map(withLateFailure));
    }),
  ];
}

/**
 * Creates a controller that calls `run` whenever the cluster takes the role of a hub or a site.
 * `run` must return when that role ends.
 */
export function roleController(
  deps: ControllerDeps,
  role: keyof typeof TRIGGERS,
  run: RunController,
): Controller {
  const name = `fleet-${role}`;
  return controller(deps, { name, component: `${name}-controller` }, async (context) => {
    for (;;) {
      await untilAny(context.client, [TRIGGERS[role]], context.signal);
      if (context.signal.aborted) return;
      await run(context);
    }
  });
}
