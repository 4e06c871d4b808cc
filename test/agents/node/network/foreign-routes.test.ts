import t from 'tap';
import { routedByOthers } from '../../../../agents/node/network/foreign-routes.ts';

const NODES = [1, 2].map((number) => ({
  name: `n${number}`,
  addresses: [],
  podCidrs: [`10.244.${number}.0/24`, `fd00:0:0:${number}::/64`],
}));

t.test('foreign routes: those within a pod range that cover a podCIDR count', async (t) => {
  for (const [dst, names] of [
    ['10.244.2.0/24', ['n2']],
    ['fd00:0:0:1::/64', ['n1']],
    ['10.244.2.0/23', ['n2']],
    ['10.244.0.0/16', ['n1', 'n2']],
    ['10.244.0.0/15', []],
    ['10.244.2.0/26', []],
    ['10.244.2.7', []],
    ['default', []],
  ] as const) {
    t.strictSame([...routedByOthers(NODES, [dst], ['10.244.0.0/16', 'fd00::/56'])], names, dst);
  }
});
