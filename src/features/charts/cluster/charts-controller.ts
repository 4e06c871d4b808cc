/** Installs the definitions of charts, and loads their controller with the first object. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../agents/cluster/common/controller.ts';
import {
  type PreinstallOptions,
  preinstall,
} from '../../../../agents/cluster/common/preinstall.ts';
import { API_SERVER } from '../../../../agents/common/identity.ts';
import { untilAny } from '../../../../agents/common/until-any.ts';
import type { KindName } from '../../../client/types.ts';
import { CHART_KINDS } from '../kinds/helm-chart.ts';
import type { ChartPorts } from './run-charts.ts';

export type ChartsOptions = PreinstallOptions & ChartPorts;

/** Counts the released changes of the definitions. */
export const REVISION = 2;

const NAME = 'charts';
const FIRST_USE = Object.values(CHART_KINDS).map((kind) => ({
  kind: kind as KindName,
  holds: () => true,
}));

/** Creates the controller. It grants cluster-admin, so no role of its own could limit it. */
export function createChartsController(deps: ControllerDeps, options: ChartsOptions): Controller {
  const names = { name: NAME, component: 'charts-controller', account: API_SERVER };
  const load = async (kind: keyof typeof CHART_KINDS) =>
    (await import('../kinds/definitions.ts')).CHART_DEFINITIONS[kind];
  const bundle = {
    ...options,
    name: 'chart-definitions',
    revision: REVISION,
    kinds: CHART_KINDS,
    load,
  };
  return controller(deps, names, async (context) => {
    const run = async (): Promise<void> => {
      await untilAny(context.client, FIRST_USE, context.signal);
      if (context.signal.aborted) return;
      const { runCharts } = await import('./run-charts.ts');
      await runCharts(context, options);
    };
    await Promise.all([preinstall(context, bundle), run()]);
  });
}
