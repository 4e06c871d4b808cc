/** Tries every cell of the table in docs/reference/roles.md: the feature works, or Skein says why not. */

import { readFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { messageOf } from '../../src/lib/errors.ts';
import { FEATURES, type Trial, tryFeature } from './roles/features.ts';
import { addressOf, HOSTS, startSite } from './roles/site.ts';
import { waitFor } from './support/cluster.ts';

/** The machine of each column. */
const WITH_QUORUM = {
  Replica: HOSTS.replica,
  Worker: HOSTS.worker,
  Untrusted: HOSTS.untrusted,
  Witness: HOSTS.witness,
  NAT: HOSTS.behindNat,
  Metered: HOSTS.metered,
};
const WITHOUT_QUORUM = { 'No quorum': HOSTS.replica, 'Cut off': HOSTS.worker };

const page = await readFile(new URL('../../docs/reference/roles.md', import.meta.url), 'utf8');
const rows = tableOf('Feature');
const messages = new Map(
  tableOf('Reason').map((row) => [row['Reason'], row['The message contains']?.replaceAll('`', '')]),
);
const cluster = await startSite(t);

t.test('roles: every row and column of the page is tried', async (t) => {
  t.strictSame(
    rows.map((row) => row['Feature']),
    FEATURES,
  );
  t.strictSame(
    Object.keys(rows[0] ?? {}).slice(1),
    Object.keys({ ...WITH_QUORUM, ...WITHOUT_QUORUM }),
  );
});

t.test(
  'roles: an Ingress has the address of a metered worker only if that is selected',
  async (t) => {
    const addressesWith = (host: string) =>
      waitFor(`the address of ${host}`, async () => {
        const ips = (await cluster.kubectl(['get', 'ingress', '-o=jsonpath={..ip}'])).split(/\s/);
        return ips.includes(addressOf(cluster, host)) && ips;
      });
    t.notOk((await addressesWith(HOSTS.worker)).includes(addressOf(cluster, HOSTS.metered)));
    await cluster.kubectl(['label', 'nodes', '--all', 'skein.io/load-balancer=true']);
    await addressesWith(HOSTS.metered);
  },
);

t.test('roles: with a quorum', { timeout: 0 }, (t) => checkColumns(t, WITH_QUORUM));

t.test('roles: a claim tells of its copy on a metered link', async (t) => {
  const eventsOf = (host: string) => cluster.kubectl(['describe', 'pvc', `replicated-${host}`]);
  t.match(await eventsOf(HOSTS.worker), `crosses the metered link of ${HOSTS.metered}`);
  t.notMatch(await eventsOf(HOSTS.replica), /metered/);
});

t.test('roles: without a quorum', { timeout: 0 }, async (t) => {
  await cluster.kill(HOSTS.witness);
  await cluster.kill(HOSTS.behindNat);
  await waitFor('the worker to be cut off', async () => {
    const { health } = await cluster.report(HOSTS.worker);
    return health.some(({ check, ok }) => check === 'quorum' && !ok);
  });
  await checkColumns(t, WITHOUT_QUORUM);
});

async function checkColumns(t: Test, columns: Readonly<Record<string, string>>): Promise<void> {
  await Promise.all(
    Object.entries(columns).map(async ([column, host]) => {
      const trial = { cluster, host, id: column.toLowerCase().replace(' ', '-') };
      for (const { Feature: feature = '', [column]: cell = '' } of rows) {
        const fault = await checkCell(feature, cell, trial).then(() => undefined, messageOf);
        t.equal(fault, undefined, `${feature}, ${column}: ${cell}`);
      }
    }),
  );
}

/** A feature may need time to converge, but a reason must be given at the first try. */
async function checkCell(feature: string, cell: string, trial: Trial): Promise<void> {
  if (cell === 'yes') {
    await waitFor('it to work', () => tryFeature(feature, trial).then(() => true));
    return;
  }
  const expected = messages.get(cell);
  if (!expected) throw new Error(`the page has no reason "${cell}"`);
  const said = await tryFeature(feature, trial).then(() => 'it works', messageOf);
  if (!said.includes(expected)) throw new Error(`expected "${expected}", but: ${said}`);
}

/** The rows of the table whose first heading is `first`, each by the headings. */
function tableOf(first: string): Record<string, string | undefined>[] {
  const table = page.split('\n\n').find((block) => block.startsWith(`| ${first} `)) ?? '';
  const [headings = [], , ...body] = table.split('\n').map((line) =>
    line
      .split('|')
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
  return body.map((cells) => Object.fromEntries(headings.map((one, at) => [one, cells[at]])));
}
