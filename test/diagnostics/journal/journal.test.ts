/** The journal's ring, its way between nodes, and the elections of a real group. */

import t from 'tap';
import type { JournalEntry } from '../../../src/contracts/diagnostics.ts';
import { recordElections } from '../../../src/diagnostics/journal/elections.ts';
import { ENTRIES_MAX } from '../../../src/diagnostics/journal/ring.ts';
import { SharedJournal } from '../../../src/diagnostics/journal/shared-journal.ts';
import { systemClock as clock } from '../../../src/lib/clock.ts';
import { entropyRandom } from '../../../src/lib/random.ts';
import type { Mesh } from '../../../src/mesh/types.ts';
import { TestCluster } from '../../support/consensus-cluster.ts';
import { withInbox } from '../../support/inbox.ts';
import { MemoryNetwork } from '../../support/memory-mesh.ts';
import { until } from '../../support/until.ts';

const journalOn = (mesh: Mesh) =>
  new SharedJournal({ ...withInbox(mesh), clock, random: entropyRandom() });
const textsOf = (journal: SharedJournal) => journal.read({}).map(({ text }) => text);
const entry = (topic: JournalEntry['topic'], text: string, name = 'web') => ({
  topic,
  text,
  subject: { apiVersion: 'v1', kind: 'Pod', namespace: 'default', name },
});

t.test('journal: scheduling pushes out only its own topic, and texts are cut', async (t) => {
  const journal = journalOn(new MemoryNetwork().start('a'));
  const details = Array.from({ length: 99 }, () => 'y'.repeat(9999));
  journal.record({ ...entry('election', `one\nline${'x'.repeat(9999)}`), details });
  for (let count = 0; count < 3000; count++) journal.record(entry('scheduling', '', `p${count}`));
  const scheduled = journal.read({ topic: 'scheduling' });
  t.equal(scheduled.length, ENTRIES_MAX.scheduling);
  t.equal(scheduled[0]?.subject.name, 'p2999');
  const found = journal.read({ subject: { kind: 'Pod', namespace: 'default', name: 'web' } });
  t.match(found, [{ text: /^one linex+…$/ }]);
  t.ok(JSON.stringify(found).length < 3000);
  t.same(journal.read({ subject: { kind: 'Pod', namespace: 'other', name: 'web' } }), []);
});

t.test('journal: entries outlive their node, and cross a healed partition once', async (t) => {
  const network = new MemoryNetwork();
  network.start('without-journal');
  const [a, b] = [journalOn(network.start('a')), journalOn(network.start('b'))];
  a.record(entry('node', 'first'));
  await until(() => textsOf(b).length === 1, 'the batch');
  network.kill('a');
  const c = journalOn(network.start('c'));
  await until(() => textsOf(c).length === 1, 'the fetch of a starting node');
  network.cut(['b'], ['c'], { notice: true });
  b.record(entry('node', 'second'));
  const witness = journalOn(network.start('d'));
  await until(() => textsOf(witness).length === 2, 'the witness');
  witness.stop();
  network.kill('d');
  c.record(entry('node', 'third'));
  network.heal();
  await until(() => textsOf(b).length + textsOf(c).length >= 6, 'both sides');
  t.same(textsOf(b).sort(), ['first', 'second', 'third']);
  t.same(textsOf(c).sort(), ['first', 'second', 'third']);
});

t.test('journal: an election names its cause', async (t) => {
  const cluster = await TestCluster.of(['a', 'b', 'c']);
  t.teardown(() => cluster.stop());
  const texts: string[] = [];
  const journal = { record: ({ text }: { text: string }) => void texts.push(text) };
  for (const { name, consensus } of cluster.members.values()) {
    recordElections({ consensus, journal, nameOf: (peer) => peer }, name);
  }
  const recorded = async (pattern: RegExp) => {
    await until(() => texts.some((text) => pattern.test(text)), String(pattern));
    t.pass(String(pattern));
    texts.length = 0;
  };
  const others = (name: string) => ['a', 'b', 'c'].filter((one) => one !== name);
  const first = await cluster.leader();
  await first.consensus.transferLeadership();
  await recorded(new RegExp(`became leader in term \\d+: ${first.name} transferred leadership`));

  const second = (await cluster.leader()).name;
  cluster.network.cut([second], others(second), { notice: false });
  await until(() => texts.some((text) => /gave up .* could not reach a majority/.test(text)), 'it');
  await recorded(new RegExp(`the leader ${second} sent no heartbeat`));
  cluster.network.heal();

  const third = (await cluster.leader(others(second))).name;
  const follows = (name: string) => cluster.member(name).consensus.status().leader === third;
  await until(() => others(third).every(follows), 'both followers');
  cluster.kill(third);
  await recorded(new RegExp(`the connection to the leader ${third} broke`));
});
