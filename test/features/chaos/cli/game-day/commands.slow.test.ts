/** `skein chaos run` and `try` through the real kubectl and API. The test plays the controller. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import t from 'tap';
import { parse, stringify } from 'yaml';
import { kubeconfigText } from '../../../../../src/api/auth/kubeconfig.ts';
import type { Answers } from '../../../../../src/diagnostics/types.ts';
import type { GameDay, GameDayStatus } from '../../../../../src/features/chaos/kinds/game-day.ts';
import { type Harness, startServer } from '../../../../api/http/harness.ts';
import { testdir } from '../../../../support/testdir.ts';
import { ALL_CHAOS_KINDS, preinstalled } from '../../cluster/definitions/install.ts';
import { deployment, failedStep, pod, SPEC, service, statusOf, step } from './support.ts';

const MAIN = `${import.meta.dirname}/../../../../../src/cli/main.ts`;
const RBAC = 'rbac.authorization.k8s.io';
const CORE = '/api/v1/namespaces/default';
const GAME_DAYS = '/apis/skein.io/v1/namespaces/default/gamedays';
const MANIFEST = {
  apiVersion: 'skein.io/v1',
  kind: 'GameDay',
  metadata: { name: 'shop' },
  spec: SPEC,
};
const YAML = stringify(MANIFEST, { aliasDuplicateObjects: false });
const RUNNING: GameDayStatus = { ...statusOf([]), phase: 'Running', verdict: undefined as never };

t.setTimeout(0);
const cwd = testdir(t, { 'game-day.yaml': YAML });
const handlers = { servers: async () => ({ servers: [{ node: 'a', origin: api.url }] }) };
const quote = {
  node: 'a',
  pod: 'shop-0',
  podUid: 'uid',
  container: 'app',
  restartCount: 0,
  exitCode: 137,
  endedAt: '2026-03-01T10:00:06.500Z',
  lines: ['card 4111\x1b]0;x'],
};
const ended: Answers['ended'] = async () => ({ quotes: [quote], omitted: 0, unasked: ['b'] });
const diagnostics = { handlers, answers: async () => ({ ended }) as Answers };
const api: Harness = await startServer(t, { diagnostics });
const merge = (path: string, body: object) =>
  api.ask(path, {
    method: 'PATCH',
    body,
    headers: { 'content-type': 'application/merge-patch+json' },
  });
await api.createNamespace();
for (const kind of ALL_CHAOS_KINDS) {
  await api.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', preinstalled(kind));
}
await api.create(
  '/apis/apps/v1/namespaces/default/deployments',
  deployment('shop', 1, { args: ['db'] }),
);
for (const app of ['shop', 'db']) await api.create(`${CORE}/services`, service(app));
await api.create(`${CORE}/pods`, pod('shop', 'a'));
await merge(`${CORE}/pods/shop-0/status`, { status: { phase: 'Running' } });
// In a cluster, the controller that installs the definitions adds these rights to `edit`.
const rules = [{ apiGroups: ['chaos-mesh.org', 'skein.io'], resources: ['*'], verbs: ['*'] }];
await api.create(`/apis/${RBAC}/v1/clusterroles`, { metadata: { name: 'chaos' }, rules });
for (const name of ['edit', 'chaos']) {
  await api.create(`/apis/${RBAC}/v1/namespaces/default/rolebindings`, {
    metadata: { name },
    roleRef: { apiGroup: RBAC, kind: 'ClusterRole', name },
    subjects: [{ apiGroup: RBAC, kind: 'User', name: 'ann' }],
  });
}
const ann = await api.user('ann');

/** Starts the command as the namespace's user, in a process group of its own, as a shell does. */
function start(line: string, { server = api.url, CI = '' } = {}) {
  const KUBECONFIG = `${cwd}/kubeconfig`;
  writeFileSync(
    KUBECONFIG,
    kubeconfigText({ server, authorityPem: api.authority.certificatePem, credentials: ann }),
  );
  const env = { ...api.kubectlEnv, KUBECONFIG, CI };
  const child = spawn(process.execPath, [MAIN, 'chaos', ...line.split(' ')], {
    cwd,
    env,
    detached: true,
  });
  const seen = { out: '', err: '' };
  child.stdout.on('data', (chunk) => (seen.out += chunk));
  child.stderr.on('data', (chunk) => (seen.err += chunk));
  const ended = once(child, 'close').then(([code]) => ({ code: code as number, ...seen }));
  return { child, ended, says: (text: string) => api.until(() => seen.err.includes(text)) };
}

const gameDays = async (): Promise<GameDay[]> => (await api.ask(GAME_DAYS)).body.items;
const fileOf = (extension: string) => `${cwd}/chaos-report/shop.${extension}`;

async function setStatus(status: GameDayStatus): Promise<void> {
  await api.until(async () => (await gameDays()).length === 1);
  await merge(`${GAME_DAYS}/${(await gameDays())[0]?.metadata.name}/status`, { status });
}

await t.test('chaos try: a namespace that has not opted in is told how to', async (t) => {
  t.match(await start('try deploy/shop --kubeconfig kubeconfig').ended, {
    code: 2,
    err: /kubectl --kubeconfig kubeconfig annotate namespace default chaos-mesh.org\/inject=enabled\n$/,
  });
  await merge(CORE, { metadata: { annotations: { 'chaos-mesh.org/inject': 'enabled' } } });
});

await t.test("chaos try: a namespace's user is told that the nodes are left out", async (t) => {
  const { code, out, err } = await start('try deployment shop --print --seed 3').ended;
  t.equal(code, 0);
  t.match(err, /^Leaving out lose-node: .*\nLeaving out kill-leader: .*\n$/);
  const { spec } = parse(out) as GameDay;
  const asJson = await start('try deployment shop --print --seed 3 -o json').ended;
  t.strictSame(JSON.parse(asJson.out).spec, spec);
  t.strictSame(
    [spec.seed, ...spec.faults.map(({ name }) => name)],
    [3, 'kill-pod', 'cut-db', 'delay-db'],
  );
  t.equal((await api.kubectl(['create', '--dry-run=server', '-f', '-'], { stdin: out })).code, 0);
  t.strictSame(await gameDays(), []);
});

await t.test(
  'chaos run: it outlives its node, fails with 1 and leaves only the report',
  async (t) => {
    const doomed = await startServer(t, { beside: api, diagnostics });
    const run = start('run game-day.yaml --seed 7', { server: doomed.url });
    await setStatus(RUNNING);
    await run.says('the seed is 7');
    t.equal((await gameDays())[0]?.spec.seed, 7);
    await doomed.close();
    await setStatus(statusOf([failedStep(0), step(1)]));
    const { code, out, err } = await run.ended;
    t.equal(code, 1);
    t.match(err, `asking ${api.url}`);
    t.match(out, /kubectl -n default scale deployment\/shop --replicas=3\n.*\nFailed\. /s);
    t.match(JSON.parse(readFileSync(fileOf('json'), 'utf8')), {
      outcome: 'Failed',
      firstFailure: { fault: 'kill-pod' },
    });
    t.match(readFileSync(fileOf('xml'), 'utf8'), 'failures="1"');
    t.match(readFileSync(fileOf('html'), 'utf8'), '<svg');
    t.strictSame(await gameDays(), []);
  },
);

await t.test('chaos run: last lines are for the user alone, and not for CI', async (t) => {
  /** The places that quote the line, with the mode of each file. */
  const placesOf = async (flags: string, CI = '') => {
    const run = start(`run game-day.yaml${flags}`, { CI });
    await setStatus(statusOf([step(0), step(1)]));
    const { code, out } = await run.ended;
    t.equal(code, 0);
    const files = ['html', 'json', 'xml']
      .filter((one) => readFileSync(fileOf(one), 'utf8').includes('card 4111'))
      .map((one) => `${one} ${(statSync(fileOf(one)).mode & 0o777).toString(8)}`);
    return [/Last lines of dead containers:\n(.*?)\n\n/s.exec(out)?.[1], ...files];
  };
  const heading = '  0:06 shop-0: container app ended on a with exit code 137';
  const text = `${heading}\n    | card 4111\\u001b]0;x\n  No answer came from b.`;
  t.strictSame(await placesOf(''), [text, 'html 600', 'json 600']);
  t.strictSame(await placesOf(' --no-logs'), [undefined]);
  t.match(await placesOf('', 'true'), { length: 1, 0: /^ {2}Left out: CI is set.* --logs/ });
  t.strictSame(await placesOf(' --logs', 'true'), [text, 'html 600', 'json 600']);
});

await t.test('chaos run: a kept GameDay can be exported from Windows and run again', async (t) => {
  const first = start('run game-day.yaml --keep');
  await setStatus(statusOf([step(0), step(1)]));
  t.match(await first.ended, { code: 0, out: /Passed\. The application survived 2 faults\.\n$/ });
  const { stdout } = await api.kubectl(['get', 'gamedays', '-o=yaml']);
  await api.ask(GAME_DAYS, { method: 'DELETE' });
  const second = start('run -');
  second.child.stdin.end(Buffer.from(`\ufeff${stdout.replaceAll('\n', '\r\n')}`, 'utf16le'));
  await setStatus(statusOf([step(0), step(1)]));
  t.equal((await second.ended).code, 0);
});

await t.test(
  'chaos run: Ctrl-C aborts, also when it has ended the reader of the output',
  async (t) => {
    const run = start('run game-day.yaml');
    await setStatus(RUNNING);
    await run.says('the seed is');
    run.child.stdout.destroy();
    run.child.stderr.destroy();
    process.kill(-Number(run.child.pid), 'SIGINT');
    await api.until(async () => !!(await gameDays())[0]?.metadata.annotations?.['skein.io/abort']);
    await setStatus(statusOf([step(0, { phase: 'Aborted', reason: 'Aborted' })]));
    t.equal((await run.ended).code, 130);
    t.match(readFileSync(fileOf('json'), 'utf8'), '"outcome":"Aborted"');
    t.strictSame(await gameDays(), []);
  },
);

await t.test(
  'chaos run: bad input exits with 2, starts nothing and leaves no old report',
  async (t) => {
    const cases = [
      ['run missing.yaml', '', /^skein: missing.yaml: no such file or directory\n$/],
      ['run - --seed x', '', /Expected a whole number/],
      ['run -', 'kind: PodChaos', /kind: expected GameDay, found PodChaos/],
      ['run -', `${YAML}---\n${YAML}`, /line \d+: a second YAML document/],
      [
        'run - -n b',
        YAML.replace('  name: shop', '  name: shop\n  namespace: a'),
        /--namespace is b/,
      ],
      ['run - --report-dir game-day.yaml', YAML, /--report-dir: cannot write/],
      ['run -', YAML.replace('faults:', 'recover: 1s\n  faults:'), /spec\.recover/],
      ['run -', YAML.replace('10s', '10 s'), /spec\.faults\[1\]\.spec\.duration: .* such as/],
      ['run -', YAML.replace('faults:', 'draw: "2"\n  faults:'), /spec\.draw.*integer/],
      ['run -', YAML.replace('metadata:', 'metadata:\n  namespce: a'), /metadata\.namespce/],
      ['try deploy/shop --skip nodes', '', /"nodes" is none of node, pod, /],
    ] as const;
    for (const [line, input, message] of cases) {
      const run = start(line);
      run.child.stdin.end(input);
      t.match(await run.ended, { code: 2, err: message }, String(message));
    }
    t.strictSame([await gameDays(), existsSync(fileOf('xml'))], [[], false]);
  },
);
