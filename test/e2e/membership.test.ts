/**
 * Membership of the cluster: nodes are removed, running and dead, refused afterwards, and replaced
 * with their names.
 */

import t, { type Test } from 'tap';
import type { Node, Pod } from '../../src/resources/generated/kinds.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const NODES = 5;

const cluster = await TestCluster.start(t, { name: 'membership', nodes: NODES });

/** Runs the skein command on a host. Rejects with its output when it fails. */
const skein = (host: string, ...args: string[]): Promise<string> =>
  cluster.onHost(host, [SKEIN, ...args]);

const members = async (host: string) => (await cluster.status(host))?.members ?? [];
const namesAt = async (host: string) => (await members(host)).map(({ node }) => node).sort();
const peerOf = async (host: string, node: string) =>
  (await members(host)).find((member) => member.node === node)?.peer ?? '';

/** Waits until `host` reports this many voters, all connected. */
async function voters(host: string, count: number): Promise<void> {
  await waitFor(`${count} voters`, async () => {
    const voting = (await members(host)).filter(({ role }) => role === 'voter');
    if (voting.length !== count) throw new Error(voting.map(({ node }) => node).join(' '));
    return voting.every(({ connected }) => connected);
  });
}

async function writes(t: Test, host: string, name: string): Promise<void> {
  await cluster.kubectl(['create', 'configmap', name], { host });
  t.pass(`${host} takes writes`);
}

const web = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 10
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 1
      # No timeout takes them from a silent node, only its removal.
      tolerations: [{operator: Exists, effect: NoExecute}]
      containers:
      - name: web
        image: k8s-demo:latest
        imagePullPolicy: IfNotPresent
        readinessProbe: {httpGet: {path: /, port: 3000}, periodSeconds: 1}
`;

const pods = async (): Promise<readonly Pod[]> => {
  const text = await cluster.kubectl(['get', 'pods', '-l', 'app=web', '-o', 'json'], {
    host: 'node1',
  });
  return (JSON.parse(text) as { items: Pod[] }).items;
};

t.test('membership: of five members five vote', async (t) => {
  await voters('node1', NODES);
  await cluster.apply(web);
  await cluster.kubectl(['rollout', 'status', 'deployment/web', '--timeout=90s'], {
    deadlineMs: 100_000,
  });
  t.equal(new Set((await pods()).map(({ spec }) => spec.nodeName)).size, NODES);
});

t.test('membership: what the others cannot spare is refused, with the reason', async (t) => {
  await cluster.kill('node4');
  await cluster.kill('node5');
  await waitFor('the deaths to be noticed', async () => {
    const known = await members('node1');
    return known.filter(({ connected }) => !connected).length === 2;
  });
  await waitFor('the leader to know that they are gone', async () => {
    const refusal = await skein('node1', 'remove', 'node3').then(
      () => 'removed',
      (error: Error) => error.message,
    );
    if (refusal === 'removed') throw new Error('node3 was removed');
    return /node3 cannot be removed: only 2 of the remaining 4 voters can be reached/.test(refusal);
  });
  await t.rejects(skein('node1', 'remove', 'node1'), /run this command on another node/);
  await t.rejects(skein('node1', 'remove', 'node9'), /there is no node "node9"; nodes are node1/);
  t.strictSame(await namesAt('node1'), ['node1', 'node2', 'node3', 'node4', 'node5']);
  await cluster.startHost('node4');
  await cluster.startHost('node5');
  await cluster.settled();
  await voters('node1', NODES);
});

t.test('membership: a node that is removed ends, and its pods are replaced at once', async (t) => {
  const peer = await peerOf('node1', 'node5');
  const its = (await pods()).filter(({ spec }) => spec.nodeName === 'node5');
  const uids = new Set(its.map(({ metadata }) => metadata.uid));
  t.not(uids.size, 0, 'it has pods');
  t.match(await skein('node1', 'remove', 'node5'), /node node5 is no member any more\n$/);
  const left = (await pods()).filter(({ metadata }) => uids.has(metadata.uid));
  t.equal(left.length, 0, 'they are deleted when the command ends');
  await waitFor('ten ready pods on the others', async () => {
    const ready = (await pods()).filter(
      ({ spec, status }) =>
        spec.nodeName !== 'node5' &&
        status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True'),
    );
    return ready.length === 10;
  });
  await cluster.ended('node5');
  t.strictSame(await cluster.containers('node5'), [], 'its process has ended, and its containers');
  t.notMatch(await cluster.onHost('node5', ['nft', 'list', 'tables']), /skein/, 'and its rules');
  for (const host of ['node1', 'node4']) {
    t.strictSame(await namesAt(host), ['node1', 'node2', 'node3', 'node4'], host);
  }
  t.match(await cluster.tryKubectl(['get', 'node', 'node5'], { host: 'node1' }), { code: 1 });
  await voters('node1', 3);
  await writes(t, 'node1', 'without-node5');
  await t.rejects(
    cluster.startHost('node5'),
    /was removed from cluster .* \S*skein reset --yes/,
    'it does not come back by itself',
  );
  t.not(await peerOf('node1', 'node5'), peer);
});

t.test('membership: a node that was removed behind its back is refused by everybody', async (t) => {
  await cluster.isolate('node4');
  await waitFor('node4 to be missed', async () => {
    return (await members('node1')).some(({ node, connected }) => node === 'node4' && !connected);
  });
  const said = await waitFor('the removal', () =>
    skein('node1', 'remove', 'node4').catch(() => ''),
  );
  t.match(said, /could not be told of its removal.*keep running until you stop them/s);
  await voters('node1', 3);
  await cluster.heal();
  const { term } = (await cluster.status('node1')) ?? { term: 0 };
  // Enough time for many dials and elections, if they were possible.
  const until = performance.now() + 5000;
  await waitFor('five seconds to pass', async () => {
    const known = await members('node1');
    t.notOk(known.some(({ node }) => node === 'node4') || undefined);
    return performance.now() > until;
  });
  const status = await cluster.status('node4');
  t.ok(status, 'it runs');
  t.notOk(status?.quorum, 'and finds nobody');
  t.ok(
    status?.members.every(({ node, connected }) => node === 'node4' || !connected),
    'no connection stands',
  );
  t.equal((await cluster.status('node1'))?.term, term, 'nor does it disturb the others');
  const write = await cluster.tryKubectl(['create', 'configmap', 'by-node4'], { host: 'node4' });
  t.not(write.code, 0, 'and it takes no writes');
  await writes(t, 'node1', 'without-node4');
});

t.test('membership: machines return as new nodes under their old names', async (t) => {
  const { uid } = (await cluster.get<Node>('node', 'node1')).metadata;
  t.ok(uid);
  await t.rejects(skein('node4', 'reset', '--yes'), /is in use: process \d+ runs a node there/);
  await cluster.stopHost('node4');
  // For the next test: while this Node has all of the first range, they get subnets of an added one.
  await cluster.apply(
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name: 'rest' },
      spec: { podCIDR: '10.244.0.0/16' },
    }),
  );
  t.match(await skein('node2', 'network', 'add-range', '10.245.0.0/16'), /PodRange 10-245-0-0-16/);
  for (const host of ['node4', 'node5']) {
    t.match(
      await skein(host, 'reset', '--yes'),
      /is gone.*; \S*skein join makes this machine a new node/,
    );
    t.strictSame(await cluster.containers(host), []);
    await cluster.startHost(host);
  }
  await cluster.settled();
  t.strictSame(await namesAt('node1'), ['node1', 'node2', 'node3', 'node4', 'node5']);
  await voters('node1', NODES);
  await waitFor('all nodes to be ready', async () =>
    (await members('node1')).every(({ ready }) => ready === 'True'),
  );
  await waitFor('their subnets', async () =>
    /10.245.0.0\/16 \(2 of 256/.test(await skein('node1', 'status')),
  );
  await cluster.kubectl(['delete', 'node', 'rest']);
  await writes(t, 'node4', 'by-the-new-node4');
  // The new nodes run pods like the old ones.
  await cluster.kubectl(['scale', 'deployment/web', '--replicas=15']);
  await cluster.kubectl(['rollout', 'status', 'deployment/web', '--timeout=90s'], {
    deadlineMs: 100_000,
  });
  const nodes = new Set((await pods()).map(({ spec }) => spec.nodeName));
  t.ok(nodes.has('node4') && nodes.has('node5'), [...nodes].join(' '));
});

t.test('membership: a pod of an added range reaches a pod, a Service and DNS', async (t) => {
  const all = await pods();
  const [added, first] = ['node4', 'node1'].map((node) =>
    all.find(({ spec }) => spec.nodeName === node),
  );
  const inPod = (pod: Pod | undefined, script: string) =>
    cluster.kubectl(['exec', pod?.metadata.name ?? '', '--', 'sh', '-c', script]);
  t.match(added?.status?.podIP, /^10\.245\./);
  await cluster.kubectl(['label', 'pod', first?.metadata.name ?? '', 'range=first']);
  await cluster.apply(
    JSON.stringify({
      apiVersion: 'v1',
      kind: 'Service',
      metadata: { name: 'first' },
      spec: { selector: { range: 'first' }, ports: [{ port: 3000 }] },
    }),
  );
  for (const target of [first?.status?.podIP, 'first.default.svc.cluster.local']) {
    t.ok(
      await waitFor(`${target}`, () => inPod(added, `timeout 2 wget -qO- http://${target}:3000/`)),
    );
  }
  t.ok(await inPod(first, `timeout 2 wget -qO- http://${added?.status?.podIP}:3000/`), 'and back');
  t.match(
    await cluster.onHost('node1', ['nft', 'list', 'chain', 'ip', 'skein', 'postrouting']),
    // nft merges the two ranges.
    /daddr != (\{ )?10\.244\.0\.0\/15/,
    'a node that was not restarted does not masquerade towards it',
  );
  await t.rejects(
    cluster.kubectl(['delete', 'podrange', '10-245-0-0-16']),
    /subnets of node4, node5/,
  );
});

t.test('membership: a node removes whoever leads, and the group goes on', async (t) => {
  const leader = await cluster.leader();
  const other = cluster.hosts.find((host) => host !== leader) ?? '';
  await skein(other, 'remove', leader);
  const next = await waitFor('another leader', async () => {
    const now = await cluster.leaderNow();
    return now !== leader && now;
  });
  t.ok(next);
  await writes(t, other, 'without-the-leader');
  t.notOk((await namesAt(other)).includes(leader));
  await cluster.ended(leader);
  gone = leader;
});

/** The host that the previous test removed. */
let gone = '';

t.test('membership: a machine joins under a leader that joined late itself', async (t) => {
  // The log begins with former members, which a node that replays it must not use as the current
  // ones.
  const newcomers = ['node4', 'node5'].filter((host) => host !== gone);
  for (let turn = 0; turn < 8 && !newcomers.includes(await cluster.leader()); turn++) {
    const leader = await cluster.leader();
    // The voter with the longest log takes over, so another founding member must miss a write.
    const founder = ['node1', 'node2', 'node3'].find((host) => host !== leader && host !== gone);
    await cluster.cut(leader, founder ?? '');
    await cluster.kubectl(['create', 'configmap', `turn-${turn}`], { host: leader });
    await cluster.stopHost(leader);
    await cluster.heal();
    await cluster.startHost(leader);
  }
  t.ok(newcomers.includes(await cluster.leader()), 'a newcomer leads');
  await skein(gone, 'reset', '--yes');
  await cluster.startHost(gone);
  await cluster.settled();
  await voters(await cluster.leader(), NODES);
  await writes(t, gone, 'by-the-last-to-join');
});

t.test('membership: a metered node loses its vote, and is missed when it is cut off', async (t) => {
  const leader = await cluster.leader();
  const host = cluster.hosts.find((one) => one !== leader) ?? '';
  const seen = async () => (await members(leader)).find(({ node }) => node === host);
  await cluster.stopHost(host);
  await cluster.startHost(host, ['--link=metered']);
  await voters(leader, 3);
  await waitFor(`${host} to be ready`, async () => (await seen())?.ready === 'True');
  t.equal((await seen())?.role, 'learner');
  await writes(t, host, 'by-the-metered');
  await cluster.isolate(host);
  await waitFor(`${host} to be lost`, async () => (await seen())?.ready === 'Unknown');
  await cluster.heal();
  await waitFor(`${host} to be back`, async () => (await seen())?.ready === 'True');
});
