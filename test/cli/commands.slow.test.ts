import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdtemp, open, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import t, { type Test } from 'tap';
import { describeLab } from '../../src/cli/lab.ts';
import { createProgram } from '../../src/cli/program.ts';
import { type ControlRoutes, serveControl } from '../../src/control/server.ts';
import { FEATURES } from '../../src/features/index.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { flagOf, SETTING_KEYS, variableOf } from '../../src/settings/settings.ts';
import { testdir } from '../support/testdir.ts';

t.setTimeout(0);

const MAIN = new URL('../../src/cli/main.ts', import.meta.url).pathname;

type Outcome = { readonly code: number | null; readonly out: string; readonly err: string };

/** Runs the command in a process. */
function skein(args: readonly string[], environment: NodeJS.ProcessEnv = {}): Promise<Outcome> {
  const { PATH, NODE_COMPILE_CACHE } = process.env;
  const env = { PATH, NODE_COMPILE_CACHE, ...environment };
  const child = spawn(process.execPath, [MAIN, ...args], { env });
  let out = '';
  let err = '';
  child.stdout.on('data', (chunk: Buffer) => {
    out += chunk.toString('utf8');
  });
  child.stderr.on('data', (chunk: Buffer) => {
    err += chunk.toString('utf8');
  });
  return new Promise((resolve) => child.once('close', (code) => resolve({ code, out, err })));
}

const STATUS = {
  node: 'node1',
  peer: 'p1',
  version: '1',
  clusterId: 'c',
  role: 'leader',
  leader: { node: 'node1', peer: 'p1' },
  term: 3,
  commit: 9,
  appliedIndex: 9,
  revision: 7,
  store: { objects: 12, bytes: 3 * 1024 ** 2, quotaBytes: 2 * 1024 ** 3, oldestRevision: 3 },
  quorum: true,
  votersWanted: 1,
  members: [
    {
      node: 'node1',
      peer: 'p1',
      role: 'voter',
      leader: true,
      connected: true,
      addresses: ['/ip4/10.0.0.1/tcp/7946/p2p/p1'],
      ready: 'True',
    },
  ],
  apiAddress: 'https://10.0.0.1:6443',
  health: [{ check: 'store', ok: true }],
};

/** A data directory with a control socket that serves `routes`. */
async function dataDir(t: Test, routes: ControlRoutes): Promise<string> {
  const directory = await mkdtemp(`${tmpdir()}/skein-cli-`);
  const server = await serveControl(`${directory}/skein.sock`, routes, silentLogger);
  t.teardown(async () => {
    await server.close();
    await rm(directory, { recursive: true });
  });
  return directory;
}

t.test('cli: status shows the cluster, and its exit code the health', async (t) => {
  const health = [{ check: 'store', ok: true }];
  const dir = await dataDir(t, { 'GET /status': () => ({ ...STATUS, health }) });
  const well = await skein(['status', '--data-dir', dir]);
  t.equal(well.code, 0);
  t.match(well.out, /leader +node1/);
  t.match(well.out, /store +12 objects, 3\.0 of 2048\.0 MiB .*revision 3/);
  t.match(well.out, /node1 +voter +leader +yes +True +\/ip4\/10\.0\.0\.1\/tcp\/7946 +p1/);
  const json = await skein(['status', '-o', 'json'], { SKEIN_DATA_DIR: dir });
  t.strictSame(JSON.parse(json.out), STATUS, 'the variable names the directory as well');
  health.push({ check: 'quorum', ok: false });
  const unwell = await skein(['status', '--data-dir', dir]);
  t.equal(unwell.code, 1);
  t.match(unwell.out, /FAILED quorum/);
});

t.test('cli: the last line of status names each fault, and --check fails on any', async (t) => {
  const [own] = STATUS.members;
  const other = { ...own, node: 'node2', leader: false };
  const cases: readonly (readonly [object, RegExp])[] = [
    [{}, /^ok +cluster: /],
    [{ health: [{ check: 'priority', ok: true, detail: 'not raised' }] }, /^ok +cluster: /],
    [{ health: [{ check: 'dns', ok: true, detail: 'it is down' }] }, /^WARN .*the check dns warns/],
    [
      { members: [own, other, { ...other, node: 'node3', connected: false }] },
      /^WARN .*voter node3 is not connected \(one more failure ends the quorum\)/,
    ],
    [
      { members: [own, { ...other, faults: ['NetworkUnavailable: UDP is blocked'] }] },
      /^WARN .*node node2 has NetworkUnavailable: UDP is blocked/,
    ],
  ];
  for (const [changes, line] of cases) {
    const dir = await dataDir(t, {
      'GET /status': () => ({ ...STATUS, ...changes }),
      'GET /overview': () => ({ problems: [] }),
    });
    const { code, out } = await skein(['status', '--check', '--data-dir', dir]);
    t.match(out.trimEnd().split('\n').at(-1), line);
    t.equal(code, out.includes('WARN') ? 1 : 0);
  }
});

t.test('cli: --check fails if a replica or a worker cannot tell the outages', async (t) => {
  const check = async (role: string) => {
    const dir = await dataDir(t, { 'GET /status': () => ({ ...STATUS, role }) });
    return skein(['status', '--check', '--data-dir', dir]);
  };
  for (const role of ['leader', 'worker'])
    t.match(await check(role), { code: 1, out: /WARN .*the outages are unknown: / }, role);
});

t.test(
  'cli: why waits for two passes of probes that a frozen node leaves unanswered',
  async (t) => {
    const answer = { severity: 'error', cause: 'node2 is frozen', evidence: [], remedies: [] };
    const dir = await dataDir(t, { 'POST /why/object': () => delay(12_000, answer) });
    t.match(await skein(['why', 'service/web', '--data-dir', dir]), { out: /node2 is frozen/ });
  },
);

t.test('cli: status does not hide a stopped node behind KUBECONFIG', async (t) => {
  const env = { SKEIN_DATA_DIR: testdir(t, { 'identity.json': '' }), KUBECONFIG: '/nowhere' };
  t.match(await skein(['status'], env), { code: 3, err: /no Skein process answers/ });
});

t.test('cli: without a node, status prints the remedy and exits with 3', async (t) => {
  const { code, out, err } = await skein(['status', '--data-dir', '/nowhere']);
  t.equal(code, 3);
  t.equal(out, '');
  t.match(err, /^skein: no Skein process answers at \/nowhere\/skein\.sock: is "skein up" running/);
  t.notMatch(err, /at async|Error:/, 'no stack for an expected failure');
});

t.test('cli: an error of the node is printed with its message', async (t) => {
  const dir = await dataDir(t, {
    'DELETE /nodes/': (_body, path) => {
      throw new SkeinError('config-invalid', `${path} cannot be removed: it is the only voter`);
    },
  });
  const { code, err } = await skein(['remove', 'node 2', '--data-dir', dir]);
  t.equal(code, 1);
  t.equal(err, 'skein: /nodes/node 2 cannot be removed: it is the only voter\n');
});

t.test('cli: tokens are issued with a lifetime, listed and revoked', async (t) => {
  const asked: object[] = [];
  const dir = await dataDir(t, {
    'POST /tokens': (body) => {
      asked.push(body);
      return { token: 'skein1.x' };
    },
    'GET /tokens': () => ({ tokens: [{ id: 'one', expiresAtMs: 0 }] }),
    'DELETE /tokens/': (_body, path) => ({ path }),
  });
  const at = ['--data-dir', dir];
  t.equal((await skein(['token', 'create', ...at])).out, 'skein1.x\n');
  await skein(['token', 'create', '--ttl', '10m', ...at]);
  t.strictSame(asked, [{ ttlSeconds: 86_400 }, { ttlSeconds: 600 }]);
  t.match((await skein(['token', 'list', ...at])).out, /one +1970-01-01T00:00:00\.000Z/);
  t.match((await skein(['token', 'revoke', 'one', ...at])).out, /token one is no longer good/);
});

/** Returns `command` with all its subcommands. */
const allCommands = (command: Command): Command[] => [
  command,
  ...command.commands.flatMap((one) => allCommands(one)),
];

t.test('cli: a file with a printed secret is readable by its owner only', async (t) => {
  const directory = await dataDir(t, {
    'GET /kubeconfig': async () => ({ kubeconfig: 'kind: Config\n' }),
    'POST /tokens': async () => ({ id: 'a', token: 'skein-a' }),
  });
  const file = join(directory, 'config');
  for (const [args, text] of [
    [['kubeconfig'], 'kind: Config\n'],
    [['token', 'create'], 'skein-a\n'],
  ] as const) {
    await writeFile(file, '', { mode: 0o644 });
    await chmod(file, 0o644);
    const output = await open(file, 'w');
    const child = spawn(process.execPath, [MAIN, ...args, '--data-dir', directory], {
      stdio: ['ignore', output.fd, 'inherit'],
    });
    t.equal((await once(child, 'close'))[0], 0);
    await output.close();
    t.equal(await readFile(file, 'utf8'), text);
    t.equal((await stat(file)).mode & 0o777, 0o600, args.join(' '));
  }
});

t.test('cli: every command has a help, and every flag an explanation', async (t) => {
  const program = await createProgram(FEATURES);
  const commands = allCommands(program);
  t.ok(commands.length > 25, `${commands.length} commands`);
  for (const command of commands) {
    t.ok(command.description(), command.name());
    t.match(command.helpInformation(), /^Usage: skein/, command.name());
    for (const { flags, description } of command.options) t.ok(description, flags);
  }
  const up = program.commands.find((command) => command.name() === 'up')?.helpInformation() ?? '';
  for (const key of SETTING_KEYS) {
    t.ok(up.includes(`${flagOf(key)} <value>`), flagOf(key));
    t.ok(up.includes(`[${variableOf(key)}]`), variableOf(key));
  }
});

t.test('cli: an unknown command or flag is refused with a pointer to the help', async (t) => {
  const wrong = [
    ['upp'],
    ['up', '--nope'],
    ['remove'],
    ['reset'],
    ['status', '-o', 'xml'],
    ['token', 'create', '--ttl', '31d'],
    ['token', 'create', '--ttl', '0s'],
    ['token', 'create', '--ttl', 'soon'],
    ['lab', 'delay', 'a', 'b', 'slow'],
    ['lab', 'up', '--nodes', 'many'],
  ];
  for (const args of wrong) {
    let said = '';
    const program = await createProgram(FEATURES);
    for (const command of allCommands(program)) {
      command.exitOverride().configureOutput({
        writeErr: (text) => {
          said += text;
        },
      });
    }
    const code = await program.parseAsync(args, { from: 'user' }).then(
      () => 0,
      (error: { exitCode?: number }) => error.exitCode,
    );
    t.equal(code, 1, args.join(' '));
    t.match(said, /^error: [\s\S]*\(run with --help for the options\)/, args.join(' '));
  }
});

t.test('cli: an invalid setting is refused with its name', async (t) => {
  const bad = await skein(['up', '--api-port', 'http']);
  t.equal(bad.code, 1);
  t.equal(bad.err, 'skein: --api-port: expected a whole number from 1 to 65535, got "http"\n');
  const variable = await skein(['up'], { SKEIN_VOTERS_MAX: '2' });
  t.match(variable.err, /^skein: SKEIN_VOTERS_MAX: expected 1, 3 or 5/);
  const file = await skein(['up'], { SKEIN_CONFIG: '/nowhere.yaml' });
  t.match(file.err, /^skein: \/nowhere\.yaml: ENOENT/);
});

t.test('cli: up prints the warnings about its configuration file', async (t) => {
  const file = `${testdir(t, { 'config.yaml': 'node-label: [kubernetes.io/role=b]' })}/config.yaml`;
  // A service takes no other file, so nothing starts.
  const { code, err } = await skein(['up', '--service', '--config', file]);
  t.not(code, 0);
  t.match(err, /^warning: .*config\.yaml: node-label: the entry .* is skipped; .*kubectl label/);
});

t.test('cli: reset deletes only a node’s directory', async (t) => {
  const directory = testdir(t, { precious: 'data' });
  const { code, err } = await skein(['reset', '--yes', '--data-dir', directory]);
  t.equal(code, 1);
  t.match(err, /--data-dir: .* is no data directory of a node/);
});

t.test('cli: lab status shows hosts, changed defaults and all current faults', async (t) => {
  const text = describeLab({
    name: 'lab',
    hosts: [
      {
        host: 'node1',
        address: '10.77.0.11',
        up: true,
        dockerd: true,
        skein: false,
        status: undefined,
        faults: { disk: { sync: { kind: 'delay', delayMs: 200 } }, clockOffsetMs: -5000 },
        mtu: 1200,
        processFaults: {
          isPaused: false,
          isStalled: true,
          isOutOfDescriptors: true,
          cpuPercent: 3,
          isRuntimePaused: true,
        },
      },
    ],
    differences: [{ flag: '--cgroup-root', reason: 'one tree' }],
    cuts: [['node1', 'node2']],
    oneWayCuts: [['node3', 'node2']],
    delays: [{ a: 'node1', b: 'node3', delayMs: 20, lossPercent: 1 }],
    kubeconfig: '/labs/lab/kubeconfig',
  });
  t.equal(
    text,
    `HOST   ADDRESS     MACHINE  DOCKER  SKEIN  ROLE  TERM  REVISION  LEADER
node1  10.77.0.11  up       up      down   -     -     -         -
not the default: --cgroup-root (one tree)
cut: node1 - node2
cut: node3 > node2, one way
delay: node1 - node3: 20 ms, 1 % lost
disk: node1: sync takes 200 ms longer
clock: node1: 5000 ms behind
mtu: node1: packets of more than 1200 bytes are lost
pause: node1: Docker
stall: node1: the main thread is stuck
cpu: node1: 3 % of a core
descriptors: node1: none is free
kubeconfig: /labs/lab/kubeconfig`,
  );
});

t.test('cli: a chaos schedule can be printed, the same for the same seed', async (t) => {
  const plan = ['lab', 'chaos', '--plan', '--seed', '4', '--minutes', '1'];
  const first = await skein(plan);
  t.equal(first.code, 0);
  t.match(first.out, /seed 4, 3 hosts/);
  t.match(
    first.out,
    / 10\. +\d+\.\d s {2}\S.* \[[a-z-]+\]/,
    'a line for each step, with its kinds',
  );
  t.equal((await skein(plan)).out, first.out);
  t.not((await skein([...plan, '--nodes', '5'])).out, first.out);
  const { out } = await skein([...plan, '--only', 'clock,flap']);
  t.strictSame(new Set(out.match(/\[[a-z-]+\]/g)), new Set(['[clock]', '[flap]']));
});

t.test('cli: an invalid chaos run is refused with the valid choices', async (t) => {
  t.match(
    (await skein(['lab', 'chaos', '--plan', '--only', 'x'])).err,
    /no fault "x"; there are kill,/,
  );
  t.match((await skein(['lab', 'chaos', '--plan', '--nodes', '4'])).err, /expected 3 or 5/);
  t.match((await skein(['lab', 'chaos', '--plan', '--minutes', '0'])).err, /minutes above 0/);
  t.match((await skein(['lab', 'disk', 'node1', 'broken'])).err, /use healthy, slow:<ms>/);
});

t.test('cli: a command that needs root says so in one line', async (t) => {
  const user = 65_534;
  const { getuid } = process;
  t.teardown(() => Object.assign(process, { getuid }));
  process.getuid = () => user;
  for (const args of [['status'], ['up'], ['down'], ['exec', 'node1', '--', 'true'], ['chaos']]) {
    const asked = (await createProgram(FEATURES)).parseAsync(['lab', ...args], { from: 'user' });
    await t.rejects(asked, { code: 'prerequisite-missing', message: /needs root.*sudo$/ });
  }
  const plan = ['lab', 'chaos', '--plan', '--seed', '1', '--minutes', '1'];
  await t.resolves(
    (await createProgram(FEATURES)).parseAsync(plan, { from: 'user' }),
    'a plan is for everybody',
  );
});

t.test('cli: a command names what it has not seen, and fails only for a verdict', async (t) => {
  const run = async (words: string, routes: ControlRoutes, status = {}) => {
    const dir = await dataDir(t, { 'GET /status': () => ({ ...STATUS, ...status }), ...routes });
    return skein([...words.split(' '), '--data-dir', dir]);
  };
  const manifests = (state: string, status = {}) =>
    run(
      'manifests',
      { 'GET /manifests': () => [{ file: 'a', state, objects: [], node: '', message: '' }] },
      status,
    );
  t.match(await manifests('Applied'), { code: 0 });
  t.match(await manifests('Pending'), { code: 0, out: /Pending/ });
  t.match(await run('manifests', { 'GET /manifests': () => [] }, { role: 'worker' }), { code: 0 });
  t.match(await manifests('Applied', { quorum: false }), { code: 1, err: /has no quorum/ });
  t.match(await manifests('Applied', { role: 'worker' }), { code: 1, err: /ask a replica/ });
  t.match(await skein(['snapshots', testdir(t)]), { code: 0, err: /has no snapshot/ });
  for (const [missedCount, mark] of ['NOTE', 'WARN'].entries()) {
    const unobserved = {
      count: 1,
      missedCount,
      objects: [{ subject: { kind: 'Node', name: 'b' } }],
    };
    t.match(
      await run('status --check', { 'GET /overview': () => ({ problems: [], unobserved }) }),
      {
        code: missedCount,
        out: new RegExp(`${mark} .*1 object could not be observed .Node b`),
      },
    );
  }
  const metadata = { name: 'nightly' };
  const done = () => ({
    run: {
      metadata,
      spec: { schedule: 'nightly' },
      status: { phase: 'Completed', completionTime: '2026-01-01T00:00:00Z', steps: [] },
    },
  });
  const conditions = [{ type: 'Healthy', reason: 'NoClaimSelected', message: 'it selects none' }];
  const backups = {
    'POST /backups/run': done,
    'POST /backups/find': done,
    'GET /backups': () => ({ schedules: [{ metadata, status: { conditions } }] }),
  };
  t.match(await run('backups run nightly', backups), { code: 1, err: /it selects none/ });
});
