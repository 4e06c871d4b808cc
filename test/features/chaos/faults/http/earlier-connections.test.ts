import t from 'tap';
import { parseSockets } from '../../../../../src/features/chaos/faults/http/earlier-connections.ts';

const line = (facts: string, queues = '0 0') =>
  `ESTAB ${queues} [::ffff:10.0.0.2]:80 [::ffff:10.0.0.1]:40000 uid:7 ino:1 sk:2 <-> cubic ${facts}`;

t.test('earlier connections: one is quiet only if the server has spoken last', async (t) => {
  const quiet = {
    'data_segs_out:1 data_segs_in:3 lastsnd:500 lastrcv:504': true,
    'data_segs_out:3 data_segs_in:2 lastsnd:504 lastrcv:500': false,
    // Request and response, or connection and request, in one tick of the kernel's clock.
    'data_segs_out:1 data_segs_in:1 lastsnd:500 lastrcv:500': true,
    'data_segs_in:1 lastsnd:500 lastrcv:500': false,
    'data_segs_out:1 data_segs_in:2 lastsnd:500 lastrcv:500': false,
    'lastsnd:500 lastrcv:500': true,
    'data_segs_out:9 data_segs_in:1 lastrcv:500': false,
  };
  for (const [facts, isQuiet] of Object.entries(quiet)) {
    t.same(
      parseSockets(line(facts)),
      [{ address: '10.0.0.1', port: 40000, uid: 7, isQuiet }],
      facts,
    );
  }
  t.match(parseSockets(line('lastsnd:500 lastrcv:504', '0 9')), [{ isQuiet: false }]);
});
