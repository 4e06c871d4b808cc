import t from 'tap';
import {
  HEALTHY,
  type Health,
  judge,
  type ObservedSymptom,
  type Others,
} from '../../../../agents/cluster/node-lifecycle/judge.ts';
import { NODE_PARTS, type NodePart } from '../../../../src/contracts/node-health.ts';

const symptom = (part: NodePart): ObservedSymptom => ({ part, kind: 'hung', detail: part });

/** One node that is judged every second. */
class Patient {
  health: Health = HEALTHY;
  others: Others = { broken: 0, fit: 2 };
  #nowMs = 0;

  /** Returns the changes of the step, each with its second. */
  has(seconds: number, ...symptoms: ObservedSymptom[]): string {
    const changes: string[] = [];
    for (let second = 0; second < seconds; second++, this.#nowMs += 1000) {
      const { step } = this.health;
      this.health = judge(this.health, symptoms, { others: this.others, nowMs: this.#nowMs });
      if (this.health.step !== step) changes.push(`${this.health.step}@${second}`);
    }
    return changes.join(' ');
  }
}

t.test('judge: each part has its steps', async (t) => {
  const steps = NODE_PARTS.map((part) => [part, new Patient().has(600, symptom(part))]);
  t.same(Object.fromEntries(steps), {
    descriptors: 'closed@0',
    disk: 'closed@0 out@12',
    runtime: 'closed@0 out@12',
    sandbox: 'closed@0',
    'cluster-state': 'closed@5 out@17',
    'service-rules': 'closed@0',
    link: 'closed@0 out@2',
    presence: 'closed@0',
    processor: 'closed@0',
    clock: 'named@0',
  });
});

t.test('judge: the symptom with the furthest step is the cause', async (t) => {
  const node = new Patient();
  node.has(1, symptom('sandbox'), symptom('cluster-state'), symptom('clock'));
  t.match(node.health, { cause: { part: 'sandbox' }, isSettled: false });
  node.has(20, symptom('sandbox'), symptom('cluster-state'), symptom('clock'));
  t.match(node.health, { cause: { part: 'cluster-state' }, isSettled: true });
  t.equal(node.has(5, symptom('clock')), 'named@0');
});

t.test('judge: a node that is out is cut off only if it may miss decisions', async (t) => {
  const isCutOffBy = (seconds: number, ...parts: NodePart[]) => {
    const node = new Patient();
    node.has(seconds, ...parts.map(symptom));
    return node.health.isCutOff;
  };
  t.notOk(isCutOffBy(60, 'disk'));
  t.ok(isCutOffBy(60, 'disk', 'cluster-state'));
  t.ok(isCutOffBy(60, 'link'));
  t.notOk(isCutOffBy(1, 'link'), 'a node that is only closed');
});

t.test('judge: the other nodes limit the step', async (t) => {
  const stepWith = (others: Others, one = symptom('disk')) => {
    const node = Object.assign(new Patient(), { others });
    node.has(60, one);
    return node.health.step;
  };
  t.equal(stepWith({ broken: 0, fit: 0 }), 'named', 'the only node');
  t.equal(stepWith({ broken: 2, fit: 0 }), 'named', 'all three');
  t.equal(stepWith({ broken: 1, fit: 1 }), 'closed', 'two of three');
  t.equal(stepWith({ broken: 0, fit: 1 }), 'out', 'one of two');
  t.equal(stepWith({ broken: 1, fit: 2 }), 'out', 'two of four');
  const declared = { ...symptom('runtime'), isDeclared: true } as const;
  t.equal(stepWith({ broken: 2, fit: 0 }, declared), 'out', "a node's own word is obeyed");
});

t.test('judge: a flapping node waits longer each time, until it has worked for long', async (t) => {
  const node = new Patient();
  const flap = (pauseSeconds: number) => {
    node.has(3, symptom('disk'));
    return node.has(pauseSeconds);
  };
  t.same(
    Array.from({ length: 8 }, () => flap(400)),
    [0, 10, 20, 40, 80, 160, 320, 320].map((second) => `healthy@${second}`),
  );
  node.has(600);
  t.equal(flap(400), 'healthy@0');
});

t.test('judge: a symptom that returns starts the probation again', async (t) => {
  const node = new Patient();
  node.has(20, symptom('disk'));
  node.has(1);
  node.has(20, symptom('disk'));
  for (let round = 0; round < 5; round++) {
    t.equal(node.has(8) + node.has(1, symptom('disk')), '');
  }
  t.equal(node.has(30), 'healthy@10');
});

t.test('judge: a node on probation returns at once if no other node works', async (t) => {
  const node = new Patient();
  node.has(20, symptom('disk'));
  node.has(1);
  node.has(20, symptom('disk'));
  t.equal(node.has(2), '');
  node.others = { broken: 2, fit: 0 };
  t.equal(node.has(2), 'healthy@0');
});
