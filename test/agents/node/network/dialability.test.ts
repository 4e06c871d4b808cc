import t, { type Test } from 'tap';
import { ROLE_LABEL } from '../../../../agents/common/node-role.ts';
import { UNDIALABLE_ANNOTATION } from '../../../../agents/common/undialable.ts';
import type { MeshLink } from '../../../../agents/node/common/members.ts';
import { nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import {
  decideUndialable,
  followDialability,
} from '../../../../agents/node/network/dialability.ts';
import type { Node } from '../../../../src/resources/generated/kinds.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';
import { agentDeps } from '../common/agent-deps.ts';

const nodeOf = (name: string, from?: string, role = 'replica'): Node => ({
  spec: {},
  metadata: {
    name,
    labels: { [ROLE_LABEL]: role },
    annotations: from === undefined ? {} : { [UNDIALABLE_ANNOTATION]: from },
  },
});
const OTHERS = [
  ...[nodeOf('cloud'), nodeOf('lan'), nodeOf('shop', 'cloud')],
  nodeOf('kiosk', 'cloud', 'worker'),
];
const PLAIN = {
  isRelayed: false,
  behindNat: false,
  peerBehindNat: false,
  dialledBy: 'self',
} as const;
const open = (node: string): MeshLink => ({ ...PLAIN, node, seenAs: '10.0.0.1' });
const translated = (node: string | undefined, canDialUs?: boolean): MeshLink => ({
  ...PLAIN,
  node,
  behindNat: true,
  seenAs: '203.0.113.1',
  ...(canDialUs !== undefined && { canDialUs }),
});
const relayed = (node: string): MeshLink => ({ ...PLAIN, node, isRelayed: true });

t.test('dialability: a node is marked on evidence, and stays so without any', async (t) => {
  const [plain, marked] = [nodeOf('self'), nodeOf('self', 'cloud')];
  const [worker, markedWorker] = [
    nodeOf('self', undefined, 'worker'),
    nodeOf('self', 'cloud', 'worker'),
  ];
  const cases: Record<string, [Node, MeshLink[], string | undefined]> = {
    'no NAT': [plain, [open('cloud')], undefined],
    NAT: [plain, [open('lan'), translated('cloud', false)], 'cloud'],
    '1:1 NAT': [plain, [translated('cloud', true)], undefined],
    'before the dial back': [plain, [translated('cloud')], undefined],
    'only a witness is outside': [plain, [open('lan'), translated(undefined, false)], undefined],
    'cut off': [marked, [], 'cloud'],
    'restarted, with the neighbour first': [marked, [open('lan')], 'cloud'],
    'release 0.3.0 does not say': [marked, [{ ...PLAIN, node: 'cloud' }], 'cloud'],
    'a port was forwarded': [marked, [translated('cloud', true)], undefined],
    'that node was removed': [nodeOf('self', 'gone'), [open('lan')], undefined],
    'the word of a worker': [plain, [open('lan'), translated('kiosk', false)], undefined],
    'a worker behind NAT': [worker, [translated('cloud', false)], 'cloud'],
    'a worker beside its home behind NAT': [worker, [open('shop')], 'cloud'],
    'a worker that is cut off': [markedWorker, [], 'cloud'],
    'a worker beside a home with a forwarded port': [markedWorker, [open('lan')], 'cloud'],
    'a worker that has moved': [markedWorker, [open('cloud')], undefined],
  };
  const find = (name: string) => OTHERS.find(({ metadata }) => metadata.name === name);
  for (const [name, [self, links, wanted]] of Object.entries(cases)) {
    t.equal(decideUndialable(self, { links, onlyRelayed: [], nodeOf: find }), wanted, name);
  }
});

/** Runs the agent. The result lets time pass with some links, and returns the marks written meanwhile. */
async function follow(t: Test, role: string) {
  const [informers, clock, writes] = [new FakeInformers(), new VirtualClock(), [] as unknown[]];
  for (const node of [nodeOf('self', undefined, role), ...OTHERS]) informers.put('Node', node);
  const patch = async (_: string, __: object, { body }: { body: Node }) => {
    const from = body.metadata.annotations?.[UNDIALABLE_ANNOTATION];
    writes.push(from);
    informers.put('Node', nodeOf('self', from ?? undefined, role));
  };
  let [links, changed] = [[] as MeshLink[], () => {}];
  const followLinks = (listener: () => void) => {
    changed = listener;
    return () => {};
  };
  const deps = agentDeps(t, { client: informers.clientWith({ patch }), clock }, 'self');
  await nodeAgent(deps, { name: 'network' }, (agent) =>
    followDialability({ ...agent, members: { links: () => links, followLinks } }),
  ).start();
  return async (seconds: number, ...now: MeshLink[]) => {
    links = now;
    changed();
    for (let step = 0; step < seconds * 2; step++) {
      await new Promise(setImmediate);
      clock.advance(500);
    }
    return writes.splice(0);
  };
}

t.test('dialability: a relayed link that only we have dialled marks nobody', async (t) => {
  const [replica, worker] = [await follow(t, 'replica'), await follow(t, 'worker')];
  t.strictSame(await replica(60, open('lan'), relayed('kiosk')), [], 'logs of a worker behind NAT');
  t.strictSame(await worker(60, open('cloud'), relayed('shop')), [], 'an image from behind NAT');
  const dialled = { ...relayed('shop'), dialledBy: 'peer' } as const;
  t.strictSame(await worker(15, open('cloud'), dialled), ['shop']);
  t.strictSame(await worker(60, open('cloud')), [], 'the mark outlasts that link');
});

t.test('dialability: a lasting relayed link marks a node, and a cut cable does not', async (t) => {
  const pass = await follow(t, 'replica');
  t.strictSame(await pass(5, open('lan')), []);
  t.strictSame(await pass(60, relayed('lan')), []);
  t.strictSame(await pass(5, relayed('shop')), []);
  t.strictSame(await pass(15, relayed('shop')), ['shop']);
  t.strictSame(await pass(5, open('shop')), [null]);
});
