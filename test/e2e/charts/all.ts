/** The program of `scripts/charts [name...]`: tries the charts of docs/reference/helm-charts.md on one node. */

import t from 'tap';
import { TestCluster } from '../support/cluster.ts';
import { loadStandIn, readCharts, tryChart } from './try-chart.ts';

const CHARTS_AT_ONCE = 3;

const chosen = process.argv.slice(2);
const all = await readCharts();
const unknown = chosen.filter((name) => !all.some((chart) => chart.name === name));
if (unknown.length > 0)
  throw new Error(`docs/reference/helm-charts.md has no chart ${unknown.join(', ')}`);

const cluster = await TestCluster.start(t, { name: 'charts', nodes: 1, images: false });
await loadStandIn(cluster);
t.jobs = CHARTS_AT_ONCE;
for (const chart of all.filter(({ name }) => chosen.length === 0 || chosen.includes(name))) {
  t.test(chart.name, { timeout: 0 }, (t) =>
    t.resolves(tryChart(cluster, chart), chart.needs.join(', ')),
  );
}
