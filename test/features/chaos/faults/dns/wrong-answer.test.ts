import packet, { type RecordType, type StringAnswer } from 'dns-packet';
import t from 'tap';
import {
  type DnsFault,
  wrongAnswer,
} from '../../../../../src/features/chaos/faults/dns/wrong-answer.ts';

function ask(fault: DnsFault, name: string, type: RecordType = 'A', draw = 0) {
  const flags = packet.RECURSION_DESIRED;
  const query = packet.encode({ id: 7, type: 'query', flags, questions: [{ name, type }] });
  const answer = wrongAnswer(fault, query, (limit) => draw % limit);
  return answer && { ...packet.decode(answer.reply), counter: answer.counter };
}

t.test('dns fault: patterns match whole names in any case', async (t) => {
  const patterns = ['Shop.test', 'db.*', 'cache-?.test.'];
  const names = {
    'shop.test': true,
    'SHOP.test': true,
    'shop.test.default.svc': false,
    'www.shop.test': false,
    db: true,
    'db.default.svc.cluster.local': true,
    'dbs.test': false,
    'cache-1.test': true,
    'cache-10.test': false,
    'cache-.test': false,
  };
  for (const [name, isHit] of Object.entries(names)) {
    t.equal(ask({ action: 'error', patterns }, name) !== undefined, isHit, name);
  }
});

t.test('dns fault: error is SERVFAIL, without patterns for every name', async (t) => {
  t.match(ask({ action: 'error', patterns: [] }, 'ShOp.test'), {
    id: 7,
    rcode: 'SERVFAIL',
    flag_rd: true,
    flag_ra: true,
    questions: [{ name: /^ShOp.test$/ }],
    counter: 'queriesFailed',
  });
});

t.test('dns fault: random draws addresses for documentation, and fails other types', async (t) => {
  const fault: DnsFault = { action: 'random', patterns: [] };
  const address = (type: RecordType, draw: number) =>
    (ask(fault, 'shop.test', type, draw)?.answers?.[0] as StringAnswer | undefined)?.data;
  t.same(
    [address('A', 0), address('A', 253), address('AAAA', 2 ** 32 - 2)],
    ['192.0.2.1', '198.51.100.254', '2001:db8::ffff:ffff'],
  );
  t.match(ask(fault, 'shop.test'), { rcode: 'NOERROR', counter: 'queriesAnsweredWrongly' });
  t.match(ask(fault, 'shop.test', 'SRV'), { rcode: 'SERVFAIL', counter: 'queriesFailed' });
});

t.test('dns fault: what is no query is left to the server', async (t) => {
  const questions = [{ name: 'shop.test', type: 'SOA' as const }];
  const update = packet.encode({ type: 'query', flags: 5 << 11, questions });
  for (const message of [Buffer.from('junk'), packet.encode({ type: 'query' }), update]) {
    t.equal(
      wrongAnswer({ action: 'error', patterns: [] }, message, () => 0),
      undefined,
    );
  }
});
