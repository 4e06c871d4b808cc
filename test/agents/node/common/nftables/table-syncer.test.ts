import t from 'tap';
import { TableSyncer } from '../../../../../agents/node/common/nftables/table-syncer.ts';
import { silentLogger as log } from '../../../../../src/lib/logger.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { MemoryNftables } from './memory-nftables.ts';

function fragmentOf(length: number) {
  const elements = Array.from({ length }, (_, port) => ({ set: 'ports', key: String(port) }));
  const sets = [{ name: 'ports', definition: '{ type inet_service; }' }];
  return new Map([['owner', { sets, chains: [{ name: 'main', rules: ['accept'] }], elements }]]);
}

t.test("table syncer: another syncer's transaction causes no listing", async (t) => {
  const deps = { nftables: new MemoryNftables(), clock: new VirtualClock(), log };
  const syncers = ['a', 'b'].map((name) => new TableSyncer(deps, { family: 'ip', name }));
  const listings = t.capture(deps.nftables, 'list', deps.nftables.list);
  for (const syncer of syncers) await syncer.apply(fragmentOf(1));
  for (const syncer of syncers) await syncer.verify();
  t.strictSame(listings.args(), []);
});

t.test('table syncer: a large table is listed seldom, but its loss is seen at once', async (t) => {
  const [nftables, clock] = [new MemoryNftables(), new VirtualClock()];
  const syncer = new TableSyncer({ nftables, clock, log }, { family: 'ip', name: 'a' });
  const isIntactAfter = async (script: string) => {
    await syncer.apply(new Map());
    await nftables.run(script);
    await syncer.verify();
    return syncer.inPlace;
  };
  await syncer.apply(fragmentOf(6000));
  t.ok(await isIntactAfter('add table ip other'));
  t.ok(await isIntactAfter('delete element ip a ports { 1 }'), 'not listed again yet');
  clock.advance(30_000);
  await syncer.verify();
  t.notOk(syncer.inPlace);
  t.notOk(await isIntactAfter('delete table ip a'));
});
