/** The time of a search of logs, beside `zgrep` over the same files. */

import { glob } from 'node:fs/promises';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import { waitUntil } from '../../../src/lab/wait.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { SKEIN } from '../../../test/e2e/support/program.ts';
import { type BenchLab, startBenchLab } from '../common/lab.ts';
import { median, type Row } from '../common/report.ts';

const PODS = 4;
/** The lines that each pod writes. In Docker's JSON log format they take 30 MB. */
const LINES = 180_000;
const DEADLINE_MS = 300_000;
const WORD = 'timeout';
const PATTERNS = {
  'a word': WORD,
  'either of two words': '(timeout|refused) after [0-9]+',
  'no plain word': '[t][i][m][e][o][u][t]',
};

const WRITER = `BEGIN { for (i = 1; i <= ${LINES}; i++)
  printf "10.0.%d.%d GET /api/orders/%d status=200 bytes=%d took=%dms agent=Mozilla/5.0 till=%d%s\\n",
    rand() * 255, rand() * 255, rand() * 1e8, rand() * 1e5, rand() * 500, rand() * 40,
    i % 5000 ? "" : " ${WORD} after 30 s" }`;

/** Measures in a lab of its own. */
export async function benchLogs(quick: boolean): Promise<Row[]> {
  const lab = await startBenchLab('logs-bench', 1, { program: SKEIN });
  try {
    const kubectl = (args: string[], input = '') =>
      runCommand('kubectl', [`--kubeconfig=${lab.kubeconfig}`, ...args], {
        input,
        deadlineMs: DEADLINE_MS,
      });
    const docker = `/proc/${await lab.initPid('node1')}/root/var/lib/docker`;
    const files = (pattern: string) => Array.fromAsync(glob(`${docker}/${pattern}`));
    const rounds = quick ? 3 : 5;
    await kubectl(['apply', '-f', '-'], JSON.stringify(JOB));
    await kubectl(['wait', 'job/access', '--for=condition=Complete', `--timeout=${DEADLINE_MS}ms`]);
    const living = await files('containers/*/*-json.log*');
    const rows = await compare(lab, {
      what: "Docker's files, a word",
      files: living,
      pattern: WORD,
      rounds,
    });
    await kubectl(['delete', 'job/access']);
    const isPacked = async () =>
      (await files('containers/*')).length + (await files('skein-logs-*/*/*.log')).length === 0;
    await waitUntil('the compression', isPacked, { deadlineMs: DEADLINE_MS });
    const kept = await files('skein-logs-*/*/*.gz');
    for (const [kind, pattern] of Object.entries(PATTERNS))
      rows.push(
        ...(await compare(lab, { what: `kept files, ${kind}`, files: kept, pattern, rounds })),
      );
    return rows;
  } finally {
    await lab.end();
  }
}

const JOB = {
  apiVersion: 'batch/v1',
  kind: 'Job',
  metadata: { name: 'access' },
  spec: {
    completions: PODS,
    parallelism: PODS,
    template: {
      spec: {
        restartPolicy: 'Never',
        containers: [
          { name: 'app', image: 'busybox', imagePullPolicy: 'Never', command: ['awk', WRITER] },
        ],
      },
    },
  },
};

type Comparison = { what: string; files: readonly string[]; pattern: string; rounds: number };

async function compare(
  lab: BenchLab,
  { what, files, pattern, rounds }: Comparison,
): Promise<Row[]> {
  const path = `/skein/v1/logs?${new URLSearchParams({ namespace: 'default', kind: 'Job', name: 'access', grep: pattern })}`;
  const command = ['logs', 'job/access', '--namespace=default', `--kubeconfig=${lab.kubeconfig}`];
  const ways = {
    zgrep: () => runCommand('zgrep', ['-hE', pattern, ...files], { deadlineMs: DEADLINE_MS }),
    API: () =>
      new Promise<string>((resolve, reject) => {
        get({ ...lab.target(0), path }, (answer) => resolve(text(answer))).on('error', reject);
      }),
    command: () => runCommand(SKEIN, [...command, '--grep', pattern], { deadlineMs: DEADLINE_MS }),
  };
  const timesMs: Record<keyof typeof ways, number[]> = { zgrep: [], API: [], command: [] };
  for (let round = 0; round < rounds; round++) {
    for (const way of ['zgrep', 'API', 'command'] as const) {
      const startMs = performance.now();
      const found = (await ways[way]()).split(WORD).length - 1;
      timesMs[way].push(performance.now() - startMs);
      if (found !== (PODS * LINES) / 5000) throw new Error(`${way} has found ${found} lines`);
    }
  }
  const peerMs = median(timesMs.zgrep);
  return (pattern === WORD ? (['API', 'command'] as const) : (['API'] as const)).map((way) => ({
    what: `${what}, ${way}`,
    measured: `${Math.round(median(timesMs[way]))} ms, ${(median(timesMs[way]) / peerMs).toFixed(1)} x`,
    peer: `${Math.round(peerMs)} ms`,
    goal: '2 x',
  }));
}
