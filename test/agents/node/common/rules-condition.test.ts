/** The Node's condition while the kernel refuses a table, against an API server in process. */

import t, { type Test } from 'tap';
import { RuleHealth } from '../../../../agents/node/common/nftables/rule-health.ts';
import { nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { startRulesCondition } from '../../../../agents/node/common/rules-condition.ts';
import { DNS_TABLE } from '../../../../agents/node/dns/redirect.ts';
import { POLICY_TABLE } from '../../../../agents/node/policy/agent.ts';
import { type ClientHarness, settle, setUp } from '../../../client/harness.ts';
import { agentDeps } from './agent-deps.ts';

const REFUSAL = `nftables refused a transaction: Error: Could not process rule: No such file or directory
add rule inet skein-policy source_check fib saddr . iif oif missing drop
                                        ^^^^^^^^^^^^^^^^^^^`;
const READY = { type: 'Ready', status: 'True' };

async function cluster(): Promise<ClientHarness> {
  const harness = await setUp();
  await harness.client.create('Node', {
    metadata: { name: 'a' },
    spec: {},
    status: { conditions: [READY] },
  });
  await harness.client.informer('Node').whenSynced();
  return harness;
}

/** Starts what one process of the node has. */
function start(t: Test, harness: ClientHarness) {
  const { client, clock } = harness;
  const ruleHealth = new RuleHealth(clock);
  const said: string[] = [];
  const event = (_: unknown, type: string, reason: string) => said.push(`${type} ${reason}`);
  const agent = nodeAgent(agentDeps(t, harness, 'a'), { name: 'network' }, (context) =>
    startRulesCondition({ ...context, client, events: { ...context.events, event }, ruleHealth }),
  );
  void agent.start();
  const stop = () => agent.stop();
  /** Lets time pass, in which the kernel refuses each of `tables` every second. */
  const pass = async (seconds: number, ...tables: (typeof POLICY_TABLE)[]): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      for (const table of tables) ruleHealth.refused(table, REFUSAL);
      clock.advance(1000);
      await settle();
    }
  };
  const conditions = () => client.informer('Node').get({ name: 'a' })?.status?.conditions ?? [];
  const ours = () => conditions().find(({ type }) => type === 'NetworkRulesRefused');
  return { ruleHealth, said, stop, pass, conditions, ours };
}

t.test('rules condition: refusals that pass leave no trace, and no timer', async (t) => {
  const harness = await cluster();
  const timersBefore = harness.clock.msToNext();
  const { ruleHealth, said, pass, conditions } = start(t, harness);
  for (let round = 0; round < 5; round++) {
    await pass(9, POLICY_TABLE);
    ruleHealth.settled(POLICY_TABLE);
  }
  await pass(1, DNS_TABLE);
  await pass(60);
  await pass(1, DNS_TABLE);
  t.strictSame([conditions(), said], [[READY], []]);
  t.equal(harness.clock.msToNext(), timersBefore);
});

t.test('rules condition: a refusal that lasts is reported once, and so is its end', async (t) => {
  const { ruleHealth, said, pass, conditions, ours } = start(t, await cluster());
  await pass(60, DNS_TABLE, POLICY_TABLE);
  t.match(ours(), {
    status: 'True',
    reason: 'NetworkPolicyNotEnforced',
    message: /^NetworkPolicies are not enforced.*No such file.*fib saddr.*DNS.*; "skein doctor"/,
  });
  t.strictSame(
    conditions().filter(({ type }) => type === 'Ready'),
    [READY],
  );
  ruleHealth.settled(POLICY_TABLE);
  await pass(1, DNS_TABLE);
  t.match(ours(), { status: 'True', reason: 'DNSRulesRefused' });
  ruleHealth.settled(DNS_TABLE);
  await pass(60);
  t.match(ours(), { status: 'False', reason: 'RulesLoaded' });
  t.strictSame(said, [
    'Warning NetworkPolicyNotEnforced',
    'Warning DNSRulesRefused',
    'Normal RulesLoaded',
  ]);
});

t.test('rules condition: it outlasts a restart for as long as the refusal does', async (t) => {
  const harness = await cluster();
  const first = start(t, harness);
  await first.pass(15, POLICY_TABLE);
  await first.stop();
  const second = start(t, harness);
  await second.pass(25);
  await second.pass(30, POLICY_TABLE);
  t.match(second.ours(), { status: 'True' });
  t.strictSame(second.said, []);
  await second.stop();
  const mended = start(t, harness);
  await mended.pass(31);
  t.match(mended.ours(), { status: 'False' });
});

t.test('rules condition: it is written again when another writer has dropped it', async (t) => {
  const harness = await cluster();
  const { pass, ours } = start(t, harness);
  await pass(15, POLICY_TABLE);
  const patch = { type: 'merge', body: { status: { conditions: [READY] } } } as const;
  await harness.client.patch('Node', { name: 'a' }, patch, { subresource: 'status' });
  await pass(11, POLICY_TABLE);
  t.match(ours(), { status: 'True' });
});

t.test(
  'rules condition: a report that lands after the refusal has ended is withdrawn',
  async (t) => {
    const harness = await cluster();
    const { client } = harness;
    const landed = Promise.withResolvers<void>();
    const patch = client.patch.bind(client);
    client.patch = (...args) => landed.promise.then(() => patch(...args));
    const { ruleHealth, pass, ours } = start(t, harness);
    await pass(15, POLICY_TABLE);
    ruleHealth.settled(POLICY_TABLE);
    await pass(15);
    landed.resolve();
    await pass(15);
    t.match(ours(), { status: 'False' });
  },
);
