/**
 * Measures requests per second and p99 latency with h2load, from outside the node. The proxies take
 * turns, so that noise affects them equally. They share the cores with the client and the backend,
 * so CPU time is the more stable figure.
 */

import { readFile, rm } from 'node:fs/promises';
import { waitUntil } from '../../../src/lab/wait.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { ask } from '../../../test/e2e/ingress/clients.ts';
import { cpuSecondsOf, withPriorityOfNode } from '../common/hosts.ts';
import type { Row } from '../common/report.ts';
import type { Contender } from './peers.ts';
import type { Rig } from './rig.ts';

export type Load = { readonly what: string; readonly url: string; readonly goal: string };

type Sample = { readonly perSecond: number; readonly p99Ms: number; readonly cpuMicros: number };

const TURN_SECONDS = 2;
/** h2load's options for each scheme. Both keep 64 requests in flight. */
const CLIENTS = {
  http: ['--h1', '--clients=64'],
  https: ['--clients=8', '--max-concurrent-streams=8'],
};

export const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN;

/**
 * A row for each proxy. The first contender must be Skein's proxy, and the second the bare HAProxy.
 */
export async function compareTraffic(
  rig: Rig,
  contenders: readonly Contender[],
  { load, rounds }: { readonly load: Load; readonly rounds: number },
): Promise<Row[]> {
  const runs = contenders.map((contender) => ({ contender, samples: [] as Sample[] }));
  for (const contender of contenders) {
    const url = new URL(load.url);
    url.port = String(contender.ports[schemeOf(load)]);
    await waitUntil(`${url} at ${contender.name}`, async () => {
      return (await ask(rig.host.address, url.href)).status === 200;
    });
    await takeTurn(rig, contender, { load, seconds: 0.5 });
  }
  for (let round = 0; round < rounds; round++) {
    for (const { contender, samples } of round % 2 === 0 ? runs : runs.toReversed())
      samples.push(await takeTurn(rig, contender, { load, seconds: TURN_SECONDS }));
  }
  const bare = runs[1]?.samples ?? [];
  return runs.map(({ contender, samples }, index) => {
    const of = (figure: keyof Sample) => median(samples.map((sample) => sample[figure]));
    const ratio = (figure: keyof Sample) =>
      median(samples.map((sample, round) => sample[figure] / (bare[round]?.[figure] ?? 0)));
    const toBare = (figure: keyof Sample) =>
      samples === bare ? '' : ` (${ratio(figure).toFixed(2)} of bare)`;
    const measured = [
      `${of('perSecond').toFixed(0)} a second${toBare('perSecond')}`,
      `p99 ${of('p99Ms').toFixed(1)} ms${toBare('p99Ms')}`,
      `${of('cpuMicros').toFixed(0)} µs of CPU each${toBare('cpuMicros')}`,
    ].join(', ');
    return {
      what: `${load.what}: ${contender.name}`,
      measured,
      goal: index === 0 ? load.goal : '',
    };
  });
}

const schemeOf = ({ url }: Load) => (url.startsWith('https:') ? 'https' : 'http');

/** Throws unless every request succeeds. */
async function takeTurn(
  rig: Rig,
  { name, ports, pids }: Contender,
  { load, seconds }: { readonly load: Load; readonly seconds: number },
): Promise<Sample> {
  const log = `${rig.host.dir}/h2load.tsv`;
  const [program = '', ...args] = withPriorityOfNode([
    'h2load',
    ...CLIENTS[schemeOf(load)],
    `--duration=${seconds * 1000}ms`,
    `--connect-to=${rig.host.address}:${ports[schemeOf(load)]}`,
    `--log-file=${log}`,
    load.url,
  ]);
  const before = await cpuSecondsOf(pids);
  const output = await runCommand(program, args);
  const cpuSeconds = (await cpuSecondsOf(pids)) - before;
  // Each line has the start, the status and the microseconds of a request.
  const lines = (await readFile(log, 'latin1')).trimEnd().split('\n');
  await Promise.all([rm(log), rig.emptyLogs()]);
  if (!/ 0 failed, 0 errored/.test(output) || !lines.every((line) => line.includes('\t200\t')))
    throw new Error(`requests through ${name} failed: ${output}`);
  const micros = Float64Array.from(lines, (line) => Number(line.split('\t')[2])).sort();
  return {
    perSecond: lines.length / seconds,
    p99Ms: (micros[Math.floor(micros.length * 0.99)] ?? 0) / 1000,
    cpuMicros: (cpuSeconds * 1e6) / lines.length,
  };
}
