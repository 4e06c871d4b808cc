/** The page of a hub with 3,000 sites, in a browser. */

import t from 'tap';
import type { Answers } from '../../../../src/diagnostics/types.ts';
import { accessibilityFaults, screenshot } from '../../../console/support/browser.ts';
import { startConsole } from '../../../console/support/console.ts';
import { FakeMember } from '../../../diagnostics/overview/support.ts';
import {
  HUB_DEFINITIONS,
  SAMPLE_BUNDLE,
  sampleSite,
  storeFleet,
} from '../../../support/sample-fleet.ts';

const c = await startConsole(t, { server: { diagnostics: { answers: async () => answers } } });
const answers: Answers = new FakeMember().answers(c.client, c.api.store);
for (const definition of HUB_DEFINITIONS)
  await c.client.create('CustomResourceDefinition', definition);

const FLEET_LINK = { name: 'Fleet', exact: true };
const MARKUP = 'Pod shop/till crashes: <img src=x>';

await t.test(
  'fleet: a cluster without sites does not offer the page',
  { timeout: 0 },
  async (t) => {
    const page = await c.open('/ui/fleet');
    await page.getByText('No site has joined this cluster').waitFor();
    t.equal(await page.getByRole('link', FLEET_LINK).count(), 0);
    await page.close();
  },
);

await t.test(
  'fleet: one of 3,000 sites is found by state, label and text',
  { timeout: 0 },
  async (t) => {
    const sites = Array.from({ length: 3000 }, (_, n) =>
      sampleSite(n, {
        ...(n % 10 === 4 && { offlineSince: '2021-01-01T00:00:00Z' }),
        ...(n % 1000 === 4 && { problem: MARKUP }),
        ...(n === 2 && { drift: ['Deployment shop/till'] }),
      }),
    );
    await storeFleet(c.api.store, [...sites, SAMPLE_BUNDLE]);
    const page = await c.open('/ui/');
    await page.getByRole('heading', { name: '6 problems' }).waitFor();
    await page.getByRole('link', FLEET_LINK).click();
    await page.getByRole('tab', { name: 'All (3,000)' }).waitFor();
    await page.getByRole('grid', { name: 'Bundles' }).getByText('Progressing').waitFor();
    t.ok((await page.getByRole('row').count()) < 100, 'only the rows in view are rendered');
    await screenshot(page, 'fleet');
    t.strictSame(await accessibilityFaults(page), []);

    await page.getByRole('tab', { name: 'With drift (1)' }).waitFor();
    await storeFleet(c.api.store, [sampleSite(2)]);
    await page.getByRole('tab', { name: 'With drift (0)' }).waitFor();

    await page.getByLabel('Labels').fill('region=north');
    await page.getByRole('tab', { name: 'All (1,500)' }).waitFor();
    await page.getByRole('tab', { name: 'Offline (300)' }).click();
    await page.getByLabel('Text').fill('shop-200');
    await page.getByRole('link', { name: 'shop-2004' }).click();
    await page.getByText('reports are from its last contact').waitFor();
    await page.getByRole('cell', { name: MARKUP }).waitFor();
    const open = page.getByRole('link', { name: 'Open its console' });
    t.equal(await open.getAttribute('href'), '/ui/sites/shop-2004/');
    await screenshot(page, 'fleet-site');
  },
);
