/** The console of a hub, opened at one of its sites. */

import { Readable } from 'node:stream';
import t from 'tap';
import { startNorth } from '../features/fleet/cluster/access/support.ts';
import { accessibilityFaults, screenshot } from './support/browser.ts';
import { startConsole } from './support/console.ts';

const north = await startNorth(t);
north.containers.logs = async () => Readable.from([Buffer.from('2026-01-01T00:00:00Z paid\n')]);
const c = await startConsole(t, { server: { openSite: north.openSite } });
await north.serve(c.api);

await t.test('site: the ordinary pages show the site, and say so', async (t) => {
  const page = await c.open('/ui/kinds/skein.io/v1/Site/north');
  await page.getByRole('link', { name: 'Open its console' }).click();
  const bar = page.getByRole('region', { name: 'Site', exact: true });
  await bar.getByText('north', { exact: true }).waitFor();
  await page.getByRole('navigation').getByRole('link', { name: 'Pods', exact: true }).click();
  await page.getByRole('link', { name: 'till', exact: true }).click();
  await page.getByRole('tab', { name: 'Logs' }).waitFor();
  t.equal(new URL(page.url()).pathname, '/ui/sites/north/kinds/core/v1/Pod/default/till');
  t.equal(await page.title(), 'till · north · Skein');
  await screenshot(page, 'site');
  t.strictSame(await accessibilityFaults(page), []);
  await page.getByRole('tab', { name: 'Logs' }).click();
  await page.getByText('paid').first().waitFor();
  await page.getByRole('tab', { name: 'Terminal' }).click();
  await c.api.until(() => north.containers.calls.exec.length > 0);

  await north.changeHub({ access: { enabled: false } });
  await bar.getByText('does not allow access').waitFor();
  await screenshot(page, 'site-refusing');
  await bar.getByRole('link', { name: 'Back to the hub' }).click();
  await page.getByRole('heading', { name: 'Fleet', exact: true }).waitFor();
  t.equal(await bar.count(), 0);
});
