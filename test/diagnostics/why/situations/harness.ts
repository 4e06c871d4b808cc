/**
 * Runs broken situations on the in-memory cluster with the real controllers. In each, the answer
 * about the subject and the first line of the overview must name the cause, until it is mended.
 */

import t, { type Test } from 'tap';
import type { KindName } from '../../../../src/client/types.ts';
import type {
  Explanation,
  JournalEntry,
  ObjectRef,
  Problem,
  Remedy,
  Unobserved,
} from '../../../../src/contracts/diagnostics.ts';
import type { Journal } from '../../../../src/contracts/journal.ts';
import { kubectlPatch } from '../../../../src/diagnostics/why/common/commands.ts';
import type { WhyContext } from '../../../../src/diagnostics/why/common/explainer.ts';
import { refTo } from '../../../../src/diagnostics/why/common/refs.ts';
import { explain } from '../../../../src/diagnostics/why/explain.ts';
import { explainersWith } from '../../../../src/diagnostics/why/explainers.ts';
import { findProblems } from '../../../../src/diagnostics/why/problems.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';
import {
  FakeNodes,
  node,
  TestCluster,
  type TestClusterOptions,
} from '../../../agents/cluster/support.ts';
import { WHY } from '../../../support/features.ts';
import { FakeTraffic } from './fake-traffic.ts';

export type Situation = {
  readonly name: string;
  /** Besides the scheduler and the controllers of Deployments and ReplicaSets. */
  readonly controllers?: readonly string[];
  readonly agents?: TestClusterOptions['agents'];
  /** Default: a and b. */
  readonly nodes?: readonly string[];
  readonly setUp: (scene: Scene, test: Test) => Promise<unknown>;
  readonly subject: ObjectRef | ((scene: Scene) => ObjectRef);
  readonly reason: string;
  readonly cause: RegExp;
  /** Matches one of the remedies' commands. */
  readonly command?: RegExp;
  /** The subject of the overview's first line. Default: unchecked. */
  readonly culprit?: ObjectRef;
  /** Absent if the situation is explained but is no problem: the overview must then be empty. */
  readonly mend?: (scene: Scene) => Promise<unknown>;
};

/** Virtual time within which controllers must bring a situation about, or end it. */
const DEADLINE_MS = 60_000;

/** A reference into the namespace `default`. */
export const inDefault = (kind: KindName, name: string): ObjectRef => refTo(kind, 'default', name);

/** A running cluster, and the questions that can be put to it. */
export class Scene {
  readonly cluster: TestCluster;
  readonly client: TestCluster['client'];
  readonly nodes: FakeNodes;
  readonly journal: Journal;
  readonly traffic = new FakeTraffic();
  /** Added to the time of questions: ages a situation without running the cluster. */
  laterMs = 0;
  /** The last output of every container that has failed. */
  output: string | undefined;
  mayRead: WhyContext['mayRead'] = () => true;
  networkPolicy = true;

  private constructor(cluster: TestCluster, journal: Journal) {
    this.cluster = cluster;
    this.client = cluster.client;
    this.nodes = new FakeNodes(cluster);
    this.journal = journal;
  }

  static async start(
    test: Test,
    options: Pick<Situation, 'controllers' | 'agents' | 'nodes'> &
      Pick<TestClusterOptions, 'tokens' | 'features'> = {},
  ): Promise<Scene> {
    const journal = memoryJournal(() => cluster.clock.nowMs());
    const cluster: TestCluster = await TestCluster.start({
      journal,
      agents: options.agents ?? {},
      ...(options.features && { features: options.features }),
      ...(options.tokens && { tokens: options.tokens }),
    });
    const scene = new Scene(cluster, journal);
    test.teardown(() => {
      scene.nodes.stop();
      return cluster.stop();
    });
    await scene.nodes.register(...(options.nodes ?? ['a', 'b']).map((name) => node(name)));
    await cluster.lead('scheduler', 'deployment', 'replicaset', ...(options.controllers ?? []));
    return scene;
  }

  get context(): WhyContext {
    const { client, journal, mayRead, traffic } = this;
    const nowMs = this.cluster.clock.nowMs() + this.laterMs;
    return {
      client,
      clusterId: 'test',
      networkPolicy: this.networkPolicy,
      journal,
      mayRead,
      traffic,
      explainers: explainersWith(WHY),
      nowMs,
      outputOf: () => this.output,
    };
  }

  explain(subject: ObjectRef): Explanation | undefined {
    return atOnce(explain(subject, this.context));
  }

  problems(): Problem[] {
    return atOnce(findProblems(this.context)).problems;
  }

  unobserved(): Unobserved | undefined {
    return atOnce(findProblems(this.context)).unobserved;
  }

  /** Runs the cluster until `holds`, or to the deadline: the assertion that follows tells more. */
  async settle(holds: () => boolean): Promise<void> {
    await this.cluster.pass(50);
    for (let waitedMs = 0; waitedMs < DEADLINE_MS && !holds(); waitedMs += 250) {
      await this.cluster.pass(25);
      this.cluster.clock.advance(225);
    }
  }
}

/** Declares one test for each situation. */
export function testSituations(situations: readonly Situation[]): void {
  for (const situation of situations) t.test(`why: ${situation.name}`, (t) => run(t, situation));
}

async function run(test: Test, situation: Situation): Promise<void> {
  const { subject, reason, cause, command, culprit, mend } = situation;
  const scene = await Scene.start(test, situation);
  await situation.setUp(scene, test);
  const ask = () => scene.explain(typeof subject === 'function' ? subject(scene) : subject);
  const names = (answer: { cause: string } | undefined) => cause.test(answer?.cause ?? '');
  await scene.settle(() => names(ask()) && (!mend || names(scene.problems()[0])));
  const answer = ask();
  test.match(answer?.cause, cause, 'the answer names the cause');
  test.equal(answer?.reason, reason);
  if (command) test.match(answer?.remedies.map((one) => one.command).join('\n'), command);
  for (const remedy of answer?.remedies ?? []) checkPatch(test, remedy);
  if (mend) {
    const [first] = scene.problems();
    test.match(first?.cause, cause, 'the first line of the overview names the cause');
    if (culprit) test.strictSame(first?.subject, culprit);
    if (answer && /^(Service|Ingress|Gateway|\w+Route)$/.test(answer.subject.kind))
      test.equal(
        first?.outage !== undefined,
        answer.severity !== 'warning',
        'an error is an outage',
      );
    await mend(scene);
    await scene.settle(() => scene.problems().length === 0);
  }
  const left = scene.problems().map((problem) => problem.cause);
  test.strictSame(left, [], 'no problem is left');
}

/** The console gets a patch if, and only if, that is the whole command and nothing is to fill in. */
function checkPatch(test: Test, { text, command = '', patch }: Remedy): void {
  const isPatch = /^kubectl (-n \S+ )?patch /.test(command) && !/ (&&|\|) kubectl /.test(command);
  const isComplete = !/(in place of|with your) [A-Z]{2}/.test(text);
  const offered = patch && kubectlPatch(patch.object, patch.body, patch.type);
  test.equal(offered, isPatch && isComplete ? command : undefined, `the patch of "${text}"`);
}

function memoryJournal(nowMs: () => number): Journal {
  const entries: JournalEntry[] = [];
  return {
    record(entry) {
      entries.unshift({ ...entry, id: `${entries.length}`, time: new Date(nowMs()).toISOString() });
    },
    read: ({ topic, subject }) =>
      entries.filter(
        ({ topic: its, subject: { kind, namespace, name } }) =>
          (!topic || topic === its) &&
          (!subject ||
            (subject.kind === kind && subject.namespace === namespace && subject.name === name)),
      ),
  };
}
