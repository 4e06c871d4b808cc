/** The policy agent over nftables in memory: its start, its failures, the wait of a new pod. */

import t, { type Test } from 'tap';
import { POD_RANGE_KIND } from '../../../../agents/common/pod-ranges.ts';
import { RuleHealth } from '../../../../agents/node/common/nftables/rule-health.ts';
import { createPolicyAgent, POLICY_TABLE } from '../../../../agents/node/policy/agent.ts';
import type { Sandbox } from '../../../../agents/node/policy/desired.ts';
import { InvariantError } from '../../../../src/lib/invariant.ts';
import { settle } from '../../../client/harness.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';
import { podRange } from '../../../support/pod-range.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';
import { agentDeps, restartsOf, startBystander } from '../common/agent-deps.ts';
import { MemoryNftables } from '../common/nftables/memory-nftables.ts';
import { CLUSTER_CIDRS, ipsOf, loadWorld, policy, worldOf } from './world.ts';

const DENY = policy('x/deny', { ingress: [] });

function start(t: Test, informers: FakeInformers, nftables = new MemoryNftables()) {
  const clock = new VirtualClock();
  const sandboxes = new Map<string, Sandbox>();
  const ruleHealth = new RuleHealth(clock);
  const deps = agentDeps(t, { client: informers.client, clock }, 'a');
  const faults = { crashes: 0 };
  const readSandboxes = async () => {
    if (faults.crashes-- > 0) throw new InvariantError('on purpose', {});
    return sandboxes;
  };
  const policies = createPolicyAgent(
    {
      ...deps,
      nftables,
      ruleHealth,
      sandboxes: readSandboxes,
      flows: { deleteStaleUdp: async () => 0 },
    },
    { networkPolicy: true, clusterCidrs: CLUSTER_CIDRS, serviceCidrs: [], tunnelPort: 4789 },
  );
  void policies.start();
  const agent = { sync: () => policies.ask((one) => one.sync()), stop: () => policies.stop() };
  const attach = (name: string) => {
    sandboxes.set(name, {
      namespace: 'x',
      name,
      podUid: `uid-${name}`,
      ips: ipsOf(name),
      link: name,
    });
    return policies.ask((one) => one.admit(ipsOf(name)));
  };
  const isolates = (name: string) =>
    JSON.stringify(nftables.dump()).includes(`"${ipsOf(name)[0]}","goto isolated`);
  const cutsOff = (name: string) => {
    const [set = ''] = /"no_ingress",.*?\]\]/.exec(JSON.stringify(nftables.dump())) ?? [];
    return set.includes(`"${ipsOf(name)[0]}"`);
  };
  /** Lets the agent retry for so long. */
  const pass = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      clock.advance(1000);
      await agent.sync();
    }
  };
  return { deps, faults, ruleHealth, cutsOff, pass, agent, nftables, clock, attach, isolates };
}

/** Makes the kernel refuse scripts with `word`, until the result is called. */
function lacking(nftables: MemoryNftables, word: string): () => void {
  const run = nftables.run.bind(nftables);
  nftables.run = (script) =>
    script.includes(word) ? Promise.reject(new Error(`no ${word}`)) : run(script);
  return () => {
    nftables.run = run;
  };
}

const ONLY_A = policy('x/deny', { podSelector: { matchLabels: { pod: 'a' } }, ingress: [] });

function denying(synced = true): FakeInformers {
  const informers = new FakeInformers({ synced });
  loadWorld(informers, worldOf(DENY));
  informers.put('Node', { metadata: { name: 'a' } });
  return informers;
}

t.test('policy: the table exists only while a policy does', async (t) => {
  const informers = new FakeInformers();
  const { agent, nftables, attach, isolates } = start(t, informers);
  await agent.sync();
  const before = nftables.transactions;
  loadWorld(informers, worldOf());
  await attach('xa');
  t.strictSame([nftables.dump(), nftables.transactions], [[], before]);
  informers.put('NetworkPolicy', DENY);
  await agent.sync();
  t.ok(isolates('xa'));
  informers.remove(DENY);
  await agent.sync();
  t.strictSame(nftables.dump(), []);
});

t.test('policy: the guards of the tunnel follow an added range', async (t) => {
  const informers = denying();
  const { agent, nftables } = start(t, informers);
  await agent.sync();
  informers.put(POD_RANGE_KIND, podRange('10.1.0.0/16'));
  await settle();
  await agent.sync();
  t.match(JSON.stringify(nftables.dump()), '4789 ip saddr { 10.244.0.0/16, 10.1.0.0/16 } drop');
});

t.test('policy: a pod is not admitted while its rules are refused', async (t) => {
  const { nftables, attach, isolates } = start(t, denying());
  await attach('xa');
  const { run } = nftables;
  nftables.run = () => Promise.reject(new Error('out of memory'));
  await t.rejects(attach('xc'), { code: 'network-failed', retryable: true });
  t.ok(isolates('xa'), 'the old rules stay');
  nftables.run = run;
  await attach('xc');
  t.ok(isolates('xc'));
});

t.test('policy: a table that another program deleted is rebuilt', async (t) => {
  const { agent, nftables, clock, attach, isolates } = start(t, denying());
  await attach('xa');
  await nftables.run('delete table inet skein-policy');
  clock.advance(10_000);
  await agent.sync();
  t.ok(isolates('xa'));
});

t.test(
  'policy: after a restart without a quorum the old table stays, then the replica counts',
  async (t) => {
    const old = start(t, denying());
    await old.attach('xa');
    await old.agent.stop();
    const { clock, attach, isolates } = start(t, denying(false), old.nftables);
    const admitted = attach('xc');
    await settle();
    clock.advance(2900);
    for (let turn = 0; turn < 20; turn++) await new Promise(setImmediate);
    t.strictSame([isolates('xa'), isolates('xc')], [true, false]);
    clock.advance(100);
    await admitted;
    t.ok(isolates('xc'));
  },
);

t.test('policy: a refusal that lasts cuts off the isolated pods, and only those', async (t) => {
  const informers = new FakeInformers();
  loadWorld(informers, worldOf());
  const { nftables, ruleHealth, attach, isolates, cutsOff, pass } = start(t, informers);
  const mend = lacking(nftables, 'fib');
  await attach('xa');
  informers.put('NetworkPolicy', ONLY_A);
  await pass(9);
  t.strictSame([nftables.dump(), ruleHealth.refusals()], [[], []], 'not one that may pass');
  await t.rejects(attach('xc'), { code: 'network-failed' });
  await pass(3);
  t.equal(ruleHealth.causeOf(POLICY_TABLE), 'no fib');
  t.strictSame([cutsOff('xa'), cutsOff('xc')], [true, false]);
  await t.resolves(attach('xc'), 'a pod that no policy selects starts');
  await t.rejects(attach('xa'), {
    code: 'network-failed',
    message: /\(no fib\); run "skein doctor"/,
  });
  mend();
  await pass(1);
  t.strictSame([isolates('xa'), cutsOff('xa'), ruleHealth.isFailing], [true, false, false]);
});

t.test('policy: no pod starts while the quarantine is refused as well', async (t) => {
  const informers = new FakeInformers();
  loadWorld(informers, worldOf(ONLY_A));
  const { nftables, attach, pass } = start(t, informers);
  lacking(nftables, 'table');
  await pass(12);
  await t.rejects(attach('xc'), { code: 'network-failed' });
});

t.test('policy: the quarantine ends with the last policy, also after a restart', async (t) => {
  const old = start(t, denying());
  lacking(old.nftables, 'fib');
  await t.rejects(old.attach('xa'));
  await old.pass(12);
  t.ok(old.cutsOff('xa'));
  await old.agent.stop();
  await start(t, new FakeInformers(), old.nftables).agent.sync();
  t.strictSame(old.nftables.dump(), []);
});

t.test('policy: without a policy, pods start on a kernel without the family inet', async (t) => {
  const { nftables, ruleHealth, attach } = start(t, new FakeInformers());
  lacking(nftables, 'inet');
  await t.resolves(attach('xa'));
  t.notOk(ruleHealth.isFailing);
});

t.test('policy: a crash opens no pod, and the next start admits the one that waits', async (t) => {
  const { deps, faults, ruleHealth, nftables, clock, attach, isolates } = start(t, denying());
  await startBystander(deps);
  await attach('xa');
  const { transactions } = nftables;
  faults.crashes = 1;
  const admitted = attach('xc').then(() => [isolates('xa'), isolates('xc')]);
  await settle();
  t.strictSame([isolates('xa'), isolates('xc')], [true, false]);
  clock.advance(1000);
  t.strictSame(await admitted, [true, true]);
  t.equal(nftables.transactions, transactions + 1, 'one transaction replaces the table');
  t.strictSame(restartsOf(deps), { bystander: 0, policy: 1 });
  t.notOk(ruleHealth.isFailing);
});
