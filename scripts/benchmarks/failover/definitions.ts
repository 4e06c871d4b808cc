/**
 * Measures other clients' writes, and the consensus thread's longest event loop turn, while large
 * CustomResourceDefinitions are created, updated and deleted.
 */

import type { Call } from '../../../src/lab/chaos/api-client.ts';
import { waitUntil } from '../../../src/lab/wait.ts';
import { sampleDefinitions } from '../../lib/sample-definitions.ts';
import { limitRow } from '../common/limits.ts';
import { times } from '../common/rates.ts';
import { median, type Row } from '../common/report.ts';
import { longestGap, mend, rolesOf, type Scene, writeProbe } from './scene.ts';

const DEFINITIONS = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions';
const UPDATE: Call = {
  method: 'PATCH',
  headers: { 'content-type': 'application/json-patch+json' },
  body: [{ op: 'add', path: '/spec/versions/0/schema/openAPIV3Schema/description', value: 'New.' }],
};
const LONGEST_TURN = /^skein_event_loop_longest_turn_cpu\w*\{.*"consensus".*\} (\S+)$/m;

/** The leader is killed in the middle of each of the three rounds, and once before each. */
export async function* benchDefinitions(scene: Scene): AsyncGenerator<Row> {
  const { cluster, client } = scene;
  const definitions = sampleDefinitions({ count: 4, bytesMin: 250_000, bytesMax: 500_000 });
  const paths = definitions.map(({ metadata }) => `${DEFINITIONS}/${metadata.name}`);
  // Encode the bodies in advance. Otherwise the client's own work would count as a pause of writes.
  const rounds: readonly (readonly (readonly [string, Call])[])[] = [
    definitions.map((one) => [DEFINITIONS, { method: 'POST', body: JSON.stringify(one) }]),
    paths.map((path) => [path, UPDATE]),
    paths.map((path) => [path, { method: 'DELETE' }]),
  ];
  const gaps: number[] = [];
  const plainGaps: number[] = [];
  const turns: number[] = [];
  for (const calls of rounds) {
    plainGaps.push(await killLeader(scene));
    const { leader, followers } = await rolesOf(cluster);
    const [writer, worker] = followers;
    const work = async () => {
      for (const [at, [path, call]] of calls.entries()) {
        const kills = at === calls.length >> 1;
        if (kills) turns.push(await longestTurnMs(scene, leader));
        await Promise.all([client.json(worker, path, call), kills && cluster.kill(leader)]);
      }
    };
    gaps.push(await longestGap(writeProbe(client, writer), work));
    for (const host of followers) turns.push(await longestTurnMs(scene, host));
    await mend(cluster);
  }
  const what = 'pause of writes: definitions of 250 to 500 kB change, and the leader is killed';
  const row = limitRow(what, gaps, { worstMs: 3000 });
  const measured = `${times(median(gaps) / median(plainGaps))} the pause of a kill alone`;
  yield { ...row, measured, absolute: row.measured };
  yield limitRow('longest turn (CPU) of a consensus thread meanwhile', turns, { worstMs: 200 });
}

/** Returns the pause of writes in milliseconds. */
async function killLeader({ cluster, client }: Scene): Promise<number> {
  const { leader, followers } = await rolesOf(cluster);
  const gapMs = await longestGap(writeProbe(client, followers[0]), () => cluster.kill(leader));
  await mend(cluster);
  return gapMs;
}

/**
 * Returns the consensus thread's longest turn since the node started. It retries, because /metrics
 * omits a thread that does not answer within a second.
 */
function longestTurnMs({ client }: Scene, host: string): Promise<number> {
  return waitUntil(`the metrics of ${host}`, async () => {
    const [, seconds] = LONGEST_TURN.exec((await client.call(host, '/metrics')).text) ?? [];
    return seconds !== undefined && Number(seconds) * 1000;
  });
}
