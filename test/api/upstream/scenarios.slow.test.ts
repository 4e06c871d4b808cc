/**
 * Sequences of requests, and kube-apiserver's response to each (record-scenarios.ts). By hand, for
 * some topics or scenarios only: TOPICS=patches ONLY='directive' node
 * test/api/upstream/scenarios.slow.test.ts
 */

import t from 'tap';
import { startServer } from '../http/harness.ts';
import { differencesOf, reportOf } from './differences.ts';
import { sendTo } from './https.ts';
import { NAMESPACE, play } from './play.ts';
import { readAnswers, type Scenario, scenariosOf, topics } from './scenarios.ts';

const wanted = process.env['TOPICS']?.split(',');
const only = new RegExp(process.env['ONLY'] ?? '');

/** Intended differences, with their reasons. */
const KNOWN: readonly { readonly text: RegExp; readonly why: string }[] = [
  {
    text: /^.*(\n +\/\S+:\n +upstream: (null|\{\})\n +Skein: +undefined)+$/,
    why: 'Go writes null, or an empty structure, where Skein leaves the field out',
  },
  {
    text: /^.*\n +\/warning:\n.*\n.*dropped, since Skein does not support.*$/,
    why: 'Kubernetes 1.34 drops these fields of DRA without a warning',
  },
  {
    text: /^\d+ GET pods\/a.*\n +\/body\/metadata\/labels:\n.*undefined\n.*\{"l":"m"\}$/,
    why: 'since Kubernetes 1.35 a pod gets the labels of its Binding',
  },
  {
    text: /POST services \{"metadata":\{"name":"1a"\}.*\n.*422.*\n.*201/,
    why: "since Kubernetes 1.36 a Service's name may begin with a digit",
  },
  {
    text: /\n.*422.*\n.*422 \{"warning":"[^{]*has no effect[^{]*\{.*can not be set for pod eviction/,
    why: 'Skein warns of this option wherever it is sent, also in a refusal',
  },
];

t.test('upstream: sequences of requests', async (t) => {
  const server = await startServer(t);
  await server.createNamespace(NAMESPACE);
  const send = sendTo(server);
  for (const topic of topics()) {
    if (wanted?.includes(topic) === false) continue;
    const recorded = readAnswers(topic);
    for (const scenario of scenariosOf(topic)) {
      if (!only.test(scenario.name)) continue;
      const found = await play(send, scenario);

      const unlike = differences(scenario, recorded.get(scenario.name) ?? [], found).filter(
        (difference) => !KNOWN.some(({ text }) => text.test(difference)),
      );
      for (const difference of unlike) t.comment(difference);
      t.equal(unlike.length, 0, `${topic}: ${scenario.name}`, { diagnostic: false });
    }
  }
});

/** The differences between responses, step by step. */
function differences(
  { steps }: Scenario,
  recorded: readonly string[],
  found: readonly string[],
): readonly string[] {
  return steps.flatMap((step, index) => {
    const unlike = differencesOf(recorded[index] ?? '', found[index] ?? '');
    return unlike.length === 0 ? [] : [reportOf(index, step, unlike)];
  });
}
