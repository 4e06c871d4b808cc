/** Helm, which Debian lacks, on three nodes. `scripts/charts` tries each chart of docs/reference/helm-charts.md. */

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import t, { type Test } from 'tap';
import { GATEWAY_KINDS } from '../../agents/common/routing/gateway/kinds.ts';
import { foreignDefinition } from '../agents/cluster/gateway-definitions/install.ts';
import { stockProgram } from '../support/stock-program.ts';
import { testdir } from '../support/testdir.ts';
import { FIRST_PORT, loadStandIn, readCharts, tryChart } from './charts/try-chart.ts';
import { type TestCluster, waitFor } from './support/cluster.ts';
import { runSuites } from './support/suites.ts';

const HELM = stockProgram('helm');

/** One release with all needs of the charts. */
async function needsSuite(t: Test, cluster: TestCluster): Promise<void> {
  const charts = await readCharts();
  t.equal(new Set(charts.map(({ name }) => name)).size, 60, 'charts: the table is read');
  const needs = [...new Set(charts.flatMap((chart) => chart.needs))];
  await loadStandIn(cluster);
  await t.resolves(
    tryChart(cluster, { name: 'charts', needs, port: FIRST_PORT }),
    `charts: ${needs.join(', ')}`,
  );
}

/** A chart brings an older release of a definition that is preinstalled. */
async function gatewayDefinitionsSuite(t: Test, cluster: TestCluster): Promise<void> {
  const { TLSRoute } = GATEWAY_KINDS;
  await waitFor('the preinstalled definition', () => cluster.get('crd', TLSRoute));
  const HOME = testdir(t, {
    chart: {
      'Chart.yaml': '{apiVersion: v2, name: routes, version: 1.0.0}',
      crds: { 'tlsroutes.yaml': JSON.stringify(foreignDefinition(TLSRoute, 'v1alpha2')) },
    },
  });
  const env = { HOME, KUBECONFIG: cluster.kubeconfig };
  const { stdout } = await promisify(execFile)(HELM, ['install', 'routes', `${HOME}/chart`], {
    env,
  });
  t.match(stdout, 'STATUS: deployed', 'gateway definitions: a chart with one in crds/ installs');
}

await runSuites(
  t,
  { name: 'helm', images: false },
  { needs: needsSuite, 'gateway-definitions': gatewayDefinitionsSuite },
);
