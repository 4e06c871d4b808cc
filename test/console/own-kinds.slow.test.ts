/** A kind with the condition Healthy in a browser: navigation, list, problem, conditions, events. */

import t from 'tap';
import type { Answers } from '../../src/diagnostics/types.ts';
import { ALERT_RECEIVERS } from '../../src/features/alerts/kinds/alert-receiver.ts';
import { FakeMember } from '../diagnostics/overview/support.ts';
import { accessibilityFaults, screenshot } from './support/browser.ts';
import { startConsole } from './support/console.ts';

const c = await startConsole(t, { server: { diagnostics: { answers: async () => answers } } });
const answers: Answers = new FakeMember().answers(c.client, c.api.store);
const { client } = c;

await client.create('CustomResourceDefinition', ALERT_RECEIVERS.definition());

await t.test('own kinds: an unhealthy object is a problem, and shows its remedy', async (t) => {
  const [kind, name] = [ALERT_RECEIVERS.name, 'office'];
  const type = { apiVersion: 'skein.io/v1', kind: 'AlertReceiver' };
  const spec = { site: 'shop-7', secretRef: { namespace: 'default', name } };
  const fault = { reason: 'Refused', message: 'the server answers with 401; check the token' };
  const body = { status: { conditions: [{ type: 'Healthy', status: 'False', ...fault }] } };
  await client.create(kind, { ...type, metadata: { name }, spec } as never);
  await client.patch(kind, { name }, { type: 'merge', body }, { subresource: 'status' });
  const metadata = { namespace: 'default', name };
  await client.create('Event', { metadata, involvedObject: { ...type, name }, reason: 'Sent' });

  const page = await c.open('/ui/');
  await page.getByRole('region', { name: 'Problems' }).getByText('answers with 401').waitFor();
  await page.getByRole('list', { name: 'Operations' }).getByText('AlertReceivers').click();
  await page.locator('.badge.error', { hasText: 'False' }).waitFor();
  await page.getByRole('link', { name, exact: true }).click();
  await page.getByText(/^Check the token/).waitFor();
  await page.getByRole('row', { name: /Healthy\s+False.*Refused/ }).waitFor();
  await screenshot(page, 'own-kind');
  t.strictSame(await accessibilityFaults(page), []);
  await page.getByRole('tab', { name: 'Events' }).click();
  await page.getByRole('link', { name: 'Sent', exact: true }).waitFor();
});
