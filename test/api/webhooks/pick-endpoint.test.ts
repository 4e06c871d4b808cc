import t from 'tap';
import { pickEndpoint } from '../../../src/api/objects/pick-endpoint.ts';
import { seededRandom } from '../../../src/lib/random.ts';

function pickedNodes(unreachable: readonly string[]) {
  const addresses = ['a', 'b', 'c'].map((nodeName, at) => ({ nodeName, ip: `127.0.1.${at}` }));
  const endpoints = { subsets: [{ addresses, ports: [{ port: 443 }] }] };
  const components = {
    random: seededRandom(1),
    isUnreachable: (name: string) => unreachable.includes(name),
  };
  const picks = Array.from({ length: 50 }, () => pickEndpoint(components, endpoints, ''));
  return [...new Set(picks.map((picked) => picked?.address.nodeName))].sort();
}

t.test('endpoints: those on unreachable nodes are skipped while there are others', async (t) => {
  t.strictSame(pickedNodes(['b']), ['a', 'c']);
  t.strictSame(pickedNodes(['a', 'b', 'c']), ['a', 'b', 'c']);
});
