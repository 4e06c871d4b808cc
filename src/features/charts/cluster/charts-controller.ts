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
import { anyOf, onFirstUse } from '../../../extension/first-use.ts';
import { CHART_KINDS } from '../kinds/index.ts';
import type { ChartPorts } from './run-charts.ts';

export type ChartsOptions = PreinstallOptions & ChartPorts;

/** Counts the released changes of the definitions. */
export const REVISION = 2;

const FIRST_USE = anyOf('helmcharts.helm.cattle.io', 'helmchartconfigs.helm.cattle.io');

/** Creates the controller. It grants cluster-admin, so no role of its own could limit it. */
export function createChartsController(deps: ControllerDeps, options: ChartsOptions): Controller {
  const names = { name: 'charts', component: 'charts-controller', account: API_SERVER };
  const bundle = { ...options, name: 'chart-definitions', revision: REVISION, kinds: CHART_KINDS };
  const run = onFirstUse(FIRST_USE, async (context) =>
    (await import('./run-charts.ts')).runCharts(context, options),
  );
  return controller(deps, names, async (context) => {
    await Promise.all([preinstall(context, bundle), run(context)]);
  });
}
