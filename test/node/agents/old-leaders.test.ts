import t from 'tap';
import { gitVersion } from '../../../src/api/discovery/version.ts';
import { mayOldReleaseLead } from '../../../src/node/agents/old-leaders.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';

const nodesOf = (...versions: string[]) => ({
  synced: true,
  list: () => versions.map((one) => ({ status: { nodeInfo: { kubeletVersion: one } } }) as Node),
});

t.test('an old release may lead while a node runs it, or an upgrade can be undone', async (t) => {
  const upgraded = nodesOf(gitVersion('0.6.0'), gitVersion('0.10.5'), 'v1.30.5');
  t.equal(mayOldReleaseLead(upgraded, false), false);
  t.equal(mayOldReleaseLead(upgraded, true), true);
  t.equal(mayOldReleaseLead(nodesOf(gitVersion('0.6.0'), gitVersion('0.5.0')), false), true);
  t.equal(mayOldReleaseLead({ ...nodesOf(), synced: false }, false), true, 'nodes are unknown');
});
