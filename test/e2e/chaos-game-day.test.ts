/** docs/guides/chaos/first-game-day.md, command by command: the guest book fails, is mended and passes. */

import { spawn } from 'node:child_process';
import { existsSync, readFileSync, symlinkSync } from 'node:fs';
import t from 'tap';
import type { Report } from '../../src/features/chaos/cli/game-day/report/report.ts';
import { outputOf } from '../../src/lab/cluster.ts';
import { testdir } from '../support/testdir.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { PageCommands } from './support/page-commands.ts';
import { SKEIN } from './support/program.ts';

const PAGE = 'guides/chaos/first-game-day.md';
const FRONTEND = '/api/v1/namespaces/guestbook/services/frontend/proxy/';
const DEADLINE_MS = 400_000;

const text = readFileSync(new URL(`../../docs/${PAGE}`, import.meta.url), 'utf8');
const cwd = testdir(t, { 'guestbook.yaml': /```yaml\n(.*?)```/s.exec(text)?.[1] ?? '', bin: {} });
symlinkSync(SKEIN, `${cwd}/bin/skein`);
const page = new PageCommands(PAGE);
const cluster = await TestCluster.start(t, { name: 'game-day' });
await waitFor('the kind GameDay', () =>
  cluster.kubectl(['wait', '--for=condition=Established', 'crd/gamedays.skein.io']),
);

const env = {
  ...process.env,
  KUBECONFIG: cluster.kubeconfig,
  PATH: `${cwd}/bin:${process.env['PATH']}`,
};

function shell(lines: readonly string[]) {
  return outputOf(spawn('sh', ['-ec', lines.join('\n')], { cwd, env }), DEADLINE_MS);
}

async function succeed(lines: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await shell(lines);
  if (code !== 0) throw new Error(`exit ${code}: ${stderr}${stdout}`);
}

const experiments = () =>
  cluster.kubectl(['get', 'gamedays,nodechaos,podchaos,networkchaos,injections', '-A', '-o=name']);

const REPORT = `${cwd}/chaos-report/try-frontend`;
const readReport = () => JSON.parse(readFileSync(`${REPORT}.json`, 'utf8')) as Report;
const resultsOf = ({ gameDay }: Report) =>
  Object.fromEntries(gameDay.status?.steps.map(({ name, phase }) => [name, phase]) ?? []);

await t.test(
  'game day: the guest book fails, and its advice is what the page says',
  { timeout: 0 },
  async (t) => {
    await succeed(page.next());
    const { code, stdout, stderr } = await shell(page.next());
    t.comment(stderr, stdout);
    t.equal(code, 1);
    const report = readReport();
    // Whether it survives the leader's restart depends on where its one pod is by then.
    const { 'kill-leader': _, ...results } = resultsOf(report);
    const failed = { 'lose-node': 'Failed', 'kill-pod': 'Failed', 'cut-store': 'Failed' };
    t.strictSame(results, { ...failed, 'delay-store': 'Passed' });
    t.equal(report.firstFailure?.fault, 'lose-node');
    t.match(report.firstFailure?.why?.cause, /./);
    t.ok(report.gameDay.status?.timeline.some(({ topic }) => topic === 'election'));
    t.ok(existsSync(`${REPORT}.xml`) && existsSync(`${REPORT}.html`));
    const ofFrontend = report.advice.filter(({ workload }) => workload === 'deployment/frontend');
    t.strictSame(
      ofFrontend.map(({ weakness }) => weakness),
      ['OneReplica', 'NoReadinessProbe', 'DependencyRequired', 'NoBudget'],
    );
    t.strictSame(
      ofFrontend.flatMap(({ commands }) => commands),
      page.remaining[0],
    );
  },
);

await t.test('game day: mended as advised it passes', { timeout: 0 }, async (t) => {
  await succeed([...page.next(), ...page.next()]);
  const { code, stdout, stderr } = await shell(page.next());
  t.comment(stderr, stdout);
  t.equal(code, 0);
  const report = readReport();
  t.strictSame(Object.values(resultsOf(report)), Array(5).fill('Passed'));
  t.strictSame([report.advice, page.remaining], [[], []]);
});

await t.test(
  'game day: Ctrl-C ends a long fault, and nothing is left',
  { timeout: 0 },
  async (t) => {
    const words = 'chaos try deploy/frontend -n guestbook --skip node,pod,leader --duration 10m';
    const child = spawn(SKEIN, words.split(' '), { cwd, env });
    const ended = outputOf(child, DEADLINE_MS);
    const shows = (what: string) =>
      waitFor(what, async () => (await cluster.kubectl(['get', '--raw', FRONTEND])).includes(what));
    await waitFor('the cut', async () => (await experiments()).includes('networkchaos'));
    await shows('The entries will be back soon.');
    child.kill('SIGINT');
    t.equal((await ended).code, 130);
    t.equal(readReport().outcome, 'Aborted');
    await shows('Ann was here.');
    await waitFor('all experiments to be gone', async () => (await experiments()) === '');
  },
);
