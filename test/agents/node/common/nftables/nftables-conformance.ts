/** The conformance suite of all implementations of Nftables. */

import t, { type Test } from 'tap';
import { observeTable } from '../../../../../agents/node/common/nftables/observed.ts';
import type { Nftables } from '../../../../../agents/node/common/nftables/port.ts';
import { TableSyncer } from '../../../../../agents/node/common/nftables/table-syncer.ts';
import { hostPortFragment } from '../../../../../agents/node/proxy/host-ports.ts';
import {
  baseFragment,
  nodesFragment,
  TABLE,
  tableOf,
} from '../../../../../agents/node/proxy/ruleset.ts';
import { serviceFragment } from '../../../../../agents/node/proxy/service-rules.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { atOnce } from '../../../../../src/lib/event-loop/time-budget.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { portModel } from '../../proxy/fragments.ts';

const REFUSED = { code: 'network-failed', message: /refused/ };
const EMPTY = `add table ip ${TABLE}\ndelete table ip ${TABLE}\nadd table ip ${TABLE}`;

/** A small table to try things on. */
const PLAYGROUND = [
  EMPTY,
  `add map ip ${TABLE} verdicts { type ipv4_addr . inet_proto . inet_service : verdict; }`,
  `add set ip ${TABLE} pairs { type ipv4_addr . ipv4_addr; }`,
  `add chain ip ${TABLE} one`,
  `add chain ip ${TABLE} two`,
].join('\n');
const element = (verb: string, port: number, target: string) =>
  `${verb} element ip ${TABLE} verdicts { 10.0.0.1 . tcp . ${port} : goto ${target} }`;

/** Runs the suite on what `open` gives; each test begins with a table of its own. */
export function nftablesConformance(name: string, open: (t: Test) => Promise<Nftables>): void {
  const test = (what: string, body: (t: Test, nft: Nftables) => Promise<void>) =>
    t.test(`nftables (${name}): ${what}`, async (t) => {
      const nft = await open(t);
      await nft.run(PLAYGROUND);
      await body(t, nft);
    });
  const observe = async (nft: Nftables) =>
    atOnce(observeTable(await nft.list(`table ip ${TABLE}`)));

  test('a transaction takes effect as a whole or not at all', async (t, nft) => {
    const before = await observe(nft);
    const half = `add chain ip ${TABLE} three\nadd rule ip ${TABLE} nowhere accept`;
    await t.rejects(nft.run(half), REFUSED);
    t.strictSame(await observe(nft), before);
    await nft.run(`add chain ip ${TABLE} three`);
    t.ok((await observe(nft)).chains.has('three'));
  });

  test('the generation grows by one with each transaction, and stands still otherwise', async (t, nft) => {
    const before = await nft.generation?.();
    t.type(before, 'number');
    await observe(nft);
    t.equal(await nft.generation?.(), before);
    await nft.run(`add chain ip ${TABLE} three\nadd chain ip ${TABLE} four`);
    t.equal(await nft.generation?.(), Number(before) + 1);
  });

  test('a listing says what was written, in the same words', async (t, nft) => {
    await nft.run(
      [
        `add rule ip ${TABLE} one ip daddr . meta l4proto . th dport vmap @verdicts`,
        `add rule ip ${TABLE} one goto two`,
        element('add', 80, 'two'),
        `add element ip ${TABLE} pairs { 10.0.0.1 . 10.0.0.2 }`,
      ].join('\n'),
    );
    const { chains, sets, elements } = await observe(nft);
    t.strictSame(
      [...chains],
      [
        ['one', 2],
        ['two', 0],
      ],
    );
    t.strictSame([...sets].sort(), ['pairs', 'verdicts']);
    t.strictSame([...elements].sort(), [
      ['pairs 10.0.0.1 . 10.0.0.2', undefined],
      ['verdicts 10.0.0.1 . tcp . 80', 'goto two'],
    ]);
  });

  test('an element added again is no error; with another value it is', async (t, nft) => {
    await nft.run(element('add', 80, 'one'));
    await nft.run(element('add', 80, 'one'));
    await t.rejects(nft.run(element('add', 80, 'two')), REFUSED);
    await nft.run(
      [
        `delete element ip ${TABLE} verdicts { 10.0.0.1 . tcp . 80 }`,
        element('add', 80, 'two'),
      ].join('\n'),
    );
    t.equal((await observe(nft)).elements.get('verdicts 10.0.0.1 . tcp . 80'), 'goto two');
  });

  test('what is not there can be neither deleted nor flushed nor led to', async (t, nft) => {
    const impossible = [
      `delete element ip ${TABLE} verdicts { 10.0.0.9 . tcp . 80 }`,
      `delete chain ip ${TABLE} nowhere`,
      `delete set ip ${TABLE} nothing`,
      `flush chain ip ${TABLE} nowhere`,
      `add rule ip ${TABLE} one goto nowhere`,
      `add rule ip ${TABLE} one ip saddr . ip daddr @nothing accept`,
      element('add', 80, 'nowhere'),
      'delete table ip nothing',
    ];
    for (const command of impossible) await t.rejects(nft.run(command), REFUSED, command);
    await t.rejects(nft.list('table ip nothing'), { code: 'network-failed' });
  });

  test('what is referred to cannot be deleted', async (t, nft) => {
    await nft.run(
      [
        element('add', 80, 'two'),
        `add rule ip ${TABLE} one ip saddr . ip daddr @pairs accept`,
      ].join('\n'),
    );
    await t.rejects(nft.run(`delete chain ip ${TABLE} two`), REFUSED, 'a chain in a verdict map');
    await t.rejects(nft.run(`delete set ip ${TABLE} pairs`), REFUSED, 'a set in a rule');
    await nft.run(
      [
        `delete element ip ${TABLE} verdicts { 10.0.0.1 . tcp . 80 }`,
        `flush chain ip ${TABLE} one`,
        `delete chain ip ${TABLE} two`,
        `delete set ip ${TABLE} pairs`,
      ].join('\n'),
    );
    t.notOk((await observe(nft)).chains.has('two'));
  });

  test('adding what is there changes nothing', async (t, nft) => {
    await nft.run(`add rule ip ${TABLE} one accept`);
    const before = await observe(nft);
    await nft.run(`add table ip ${TABLE}\nadd chain ip ${TABLE} one`);
    t.strictSame(await observe(nft), before);
  });

  test('chains of all tables are listed with hook and policy', async (t, nft) => {
    const chain =
      'add chain ip other guard { type filter hook forward priority filter; policy drop; }';
    await nft.run(`add table ip other\n${chain}`);
    const { nftables } = await nft.list('chains');
    const found = nftables.find(({ chain }) => chain?.['name'] === 'guard')?.['chain'];
    t.match(found, { family: 'ip', table: 'other', hook: 'forward', policy: 'drop' });
    t.ok(nftables.some(({ chain }) => chain?.['name'] === 'one' && chain['table'] === TABLE));
    await nft.run('insert rule ip other guard accept comment "ours"');
    const listed = await nft.list('chain ip other guard');
    t.ok(listed.nftables.some(({ rule }) => rule?.['comment'] === 'ours'));
    await nft.run('delete table ip other');
  });

  for (const [family, prefix, bits] of [
    ['IPv4', '10.0.0.', 30],
    ['IPv6', 'fd00::1:', 126],
  ] as const) {
    test(`the proxy's ${family} table is accepted, changed and read back as written`, async (t, nftables) => {
      const syncer = new TableSyncer(
        { nftables, clock: systemClock, log: silentLogger },
        tableOf(family),
      );
      const cidr = `${prefix}0/${bits}`;
      const ips = [`${prefix}9`];
      const backends = [1, 2].map((n) => ({ ip: `${prefix}${n}`, port: 80, mayBeLocal: true }));
      const base = new Map([
        ['base', baseFragment([cidr, family === 'IPv4' ? '10.245.0.0/16' : 'fd03::/56'], [cidr])],
        ['nodes', nodesFragment(family, { nodes: [], ranges: [] }, 'a')],
        [
          'pod',
          hostPortFragment(`${prefix}3`, [
            { protocol: 'SCTP', hostPort: 81, containerPort: 80 },
            { protocol: 'UDP', hostPort: 53, containerPort: 53, hostIP: `${prefix}7` },
          ]),
        ],
      ]);
      t.ok(await syncer.apply(base));
      for (const change of [
        {},
        { backends: backends.slice(1), protocol: 'sctp' },
        { externalLocal: true, externalBackends: [], poolIps: ips },
        { affinitySeconds: 60, guard: { ips, sources: [cidr] } },
        { backends: [] },
      ] as const) {
        const model = portModel({
          family,
          clusterIps: [`${prefix}8`],
          externalIps: ips,
          nodePort: 30080,
          backends,
          ...change,
        });
        await syncer.apply(new Map([['web', atOnce(serviceFragment(model))]]));
        await nftables.run('add table ip other\ndelete table ip other');
        await syncer.verify();
        t.ok(syncer.inPlace, JSON.stringify(change));
      }
    });
  }
}
