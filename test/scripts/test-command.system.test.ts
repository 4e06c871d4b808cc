/** `scripts/test` with fewer rights, and what the runner takes away from a test file or cleans up. */

import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { install } from '../../scripts/lib/test-runner/install.ts';
import { TestRun } from '../../scripts/lib/test-runner/test-run.ts';
import { testdir } from '../support/testdir.ts';

const ROOT = join(import.meta.dirname, '../..');
const NO_SYS_ADMIN = ['--bounding-set=-sys_admin', '--inh-caps=-sys_admin'];

/** A test file that records what it can do, leaves a directory, and is killed. */
const PROBE = `
  import { spawnSync } from 'node:child_process';
  import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
  import { tmpdir } from 'node:os';
  const [, mask] = /CapEff:\\s+(\\w+)/.exec(readFileSync('/proc/self/status', 'utf8'));
  writeFileSync(import.meta.filename + '.json', JSON.stringify({
    hasGit: spawnSync('git', ['--version']).status === 0,
    hasShell: spawnSync('sh', ['-c', 'true']).status === 0,
    hasSysAdmin: (BigInt('0x' + mask) >> 21n & 1n) === 1n,
    left: mkdtempSync(tmpdir() + '/left-'),
  }));
  process.kill(process.pid, 'SIGKILL');`;

const withoutRights = (...args: string[]) =>
  spawnSync('setpriv', [...NO_SYS_ADMIN, `${ROOT}/scripts/test`, ...args], { encoding: 'utf8' });

t.test('scripts/test: a run with labs fails at once without the rights', async (t) => {
  for (const args of [['--minutes', '55'], ['--minutes=55'], ['--all', '--shard', '1/2']]) {
    const { status, stdout, stderr } = withoutRights(...args);
    t.strictSame([status, stdout], [1, '']);
    t.match(stderr, /runs labs, and a lab needs .*CAP_SYS_ADMIN/);
  }
});

t.test('scripts/test: a file that lacks its rights does not count as passed', async (t) => {
  // Not through the shell script, which would replace outdated modules while other tests use them.
  const { status, stdout } = spawnSync(
    process.execPath,
    [`${ROOT}/scripts/main/test.ts`, 'e2e/core.test'],
    {
      env: { ...process.env, TEST_MISSING_LAB_RIGHT: 'CAP_SYS_ADMIN' },
      encoding: 'utf8',
    },
  );
  t.equal(status, 1);
  t.match(stdout, /^== not run: e2e \(1 file\); .*CAP_SYS_ADMIN.*\n.*\n0 passed, 0 failed\n$/m);
});

t.test('test run: unit files get a base system, and killed files leave nothing', async (t) => {
  const files = { 'a.test.ts': PROBE, 'a.system.test.ts': PROBE };
  const root = testdir(t, files);
  await new TestRun(root, { print() {} }).files('both', Object.keys(files), { jobs: 1 });
  const [unit, system] = Object.keys(files).map((file) =>
    JSON.parse(readFileSync(`${root}/${file}.json`, 'utf8')),
  );
  t.has(unit, { hasShell: true, hasGit: false, hasSysAdmin: false });
  t.has(system, { hasShell: true, hasGit: true, hasSysAdmin: true });
  t.strictSame([unit.left, system.left].filter(existsSync), []);
});

t.test(
  "test run: a file has none of the user's proxies, but its downloads have them",
  async (t) => {
    const probe = `
    import { execFileSync } from 'node:child_process';
    import { writeFileSync } from 'node:fs';
    import { runTool } from '${ROOT}/scripts/lib/package/stage.ts';
    const show = ['-c', 'echo "$HTTPS_PROXY,$no_proxy"'];
    writeFileSync(import.meta.filename + '.txt', execFileSync('sh', show) + await runTool('sh', show));`;
    const root = testdir(t, { 'a.system.test.ts': probe });
    Object.assign(process.env, { HTTPS_PROXY: 'http://127.0.0.1:1', no_proxy: 'mirror' });
    t.teardown(() => {
      for (const name of ['HTTPS_PROXY', 'no_proxy']) delete process.env[name];
    });
    await new TestRun(root, { print() {} }).files('one', ['a.system.test.ts'], { jobs: 1 });
    t.equal(readFileSync(`${root}/a.system.test.ts.txt`, 'utf8'), ',\nhttp://127.0.0.1:1,mirror\n');
  },
);

t.test('install: the PATH is taken over, and a failed step fails the installation', async (t) => {
  const functions = 'good() { PATH=$PATH:/added; }; bad() { false; true; }';
  const root = testdir(t, { scripts: { lib: { 'install.sh': functions } } });
  const before = process.env['PATH'];
  t.strictSame([await install(root, 'bad'), await install(root, 'good')], [false, true]);
  t.equal(process.env['PATH'], `${before}:/added`);
});
