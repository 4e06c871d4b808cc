import t from 'tap';
import { describePaths } from '../../../src/cli/describe-paths.ts';
import type { MemberStatus } from '../../../src/control/types.ts';
import { pathEvidence } from '../../../src/diagnostics/paths/evidence.ts';
import { gatherPaths } from '../../../src/diagnostics/paths/gather.ts';
import { serveOwnPaths } from '../../../src/diagnostics/paths/own-paths.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import { admit, NatNetwork, pathOf, untilLinked } from '../../mesh/nat-network.ts';
import { withInbox } from '../../support/inbox.ts';
import { until } from '../../support/until.ts';

const member = (node: string, peer = `id-${node}`, connected = true) =>
  ({ node, peer, connected }) as MemberStatus;

/** The sources of node `a`, whose questions `answer` answers. */
const sourcesOf = (members: readonly MemberStatus[], answer: (peer: string) => unknown) => ({
  mesh: { request: async (peer: string) => answer(peer) },
  status: () => ({ node: 'a', members }),
});

t.test('paths: each node reports its relays, their reasons and its round trips', async (t) => {
  const network = new NatNetwork(t);
  const hub = await network.host();
  const [a, b] = [await network.host(network.router()), await network.host(network.router())];
  const pods = [
    { node: 'b', transport: 'wireguard', via: 'hub', reason: 'no handshake', mtu: 1376 },
  ] as const;
  for (const { node } of [hub, a, b]) {
    serveOwnPaths({ ...withInbox(node), podPaths: async () => (node === a.node ? pods : []) });
  }
  admit([hub, a, b]);
  await untilLinked(a, b, hub);
  await until(() => pathOf(a, b)?.reason !== undefined);
  const members = Object.entries({ hub, a, b }).map(([name, { node }]) => member(name, node.self));
  const sources = { mesh: b.node, status: () => ({ node: 'b', members }) };
  const lines = describePaths(await gatherPaths(sources)).split('\n');
  t.equal(lines.length, 7);
  t.match(lines, [
    /^FROM +TO +MESH +RTT +PODS +RTT +REASON$/,
    /^a +b +via hub +[\d.]+ ms +wireguard via hub +- +mesh: TCP .*; pods: no handshake$/,
    new RegExp(`^a +hub +direct \\(NAT as ${a.router?.outer}\\) +[\\d.]+ ms +- +-$`),
  ]);
  t.match(pathEvidence((await gatherPaths(sources, 'a')).paths), [
    { text: /^path to b: mesh via hub, [\d.]+ ms; pods wireguard via hub \(mesh: TCP / },
    { text: /^path to hub: mesh direct/ },
  ]);
  t.match((await gatherPaths(sources, 'a')).paths[0], { to: 'b', pods: { mtu: 1376 } });
  await a.node.stop();
  await until(() => pathOf(b, a) === undefined);
  t.match((await gatherPaths(sources, 'b')).paths[0], { to: 'a', mesh: { transport: 'none' } });
  await t.rejects(gatherPaths(sources, 'x'), { code: 'config-invalid', message: /no node "x"/ });
});

t.test('paths: nodes that are away or older are named', async (t) => {
  const sources = sourcesOf([member('a'), member('b'), member('c', 'id-c', false)], (peer) => {
    throw new SkeinError(peer === 'id-a' ? 'remote-failed' : 'deadline-exceeded', 'no');
  });
  t.match((await gatherPaths(sources)).warnings, [
    /^node a cannot report its paths; upgrade it/,
    /^node b does not answer/,
    /^node c is not connected$/,
  ]);
});

t.test(
  'paths: a malformed answer neither breaks the report nor reaches the terminal',
  async (t) => {
    const wrong = {
      mesh: [
        null,
        7,
        { peer: 'id-a', via: '\u001b[2J', reason: 'x'.repeat(9999), roundTripMs: 'far' },
      ],
      pods: [{ node: 'unknown' }, { node: 'a', transport: {}, roundTripMs: Number.NaN }],
      unlinked: 5,
    };
    const sources = sourcesOf([member('a'), member('b')], (peer) =>
      peer === 'id-b' ? wrong : null,
    );
    const [, row, more] = describePaths(await gatherPaths(sources)).split('\n');
    t.match(row, /^b +a +via \\u001b\[2J +- +none +- +mesh: x{300}$/);
    t.equal(more, undefined);
  },
);

t.test('paths: in a large cluster one node is asked, and detours come first', async (t) => {
  const members = [member('a'), ...Array.from({ length: 30 }, (_, at) => member(`n${at}`))];
  const links = members
    .slice(1)
    .map(({ peer }) => ({ peer, ...(peer === 'id-n9' && { via: 'id-n0' }) }));
  const { paths, warnings } = await gatherPaths(sourcesOf(members, () => ({ mesh: links })));
  t.strictSame([...new Set(paths.map(({ from }) => from))], ['a']);
  t.match(warnings, [/skein status --paths <node>/]);
  const texts = pathEvidence(paths).map(({ text }) => text);
  t.strictSame(
    [texts[0], texts.at(-1)],
    ['path to n9: mesh via n0', '22 more paths: skein status --paths a'],
  );
});
