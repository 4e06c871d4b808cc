/** Which cluster a command of `node-access.ts` asks, with the real kubectl and a server of the test. */

import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import t, { type Test } from 'tap';
import { failure } from '../../src/api/status.ts';
import { findCommand } from '../../src/cli/command-tree.ts';
import { nodeOf } from '../../src/cli/node-access.ts';
import { createProgram } from '../../src/cli/program.ts';
import { FEATURES } from '../../src/features/index.ts';
import { messageOf } from '../../src/lib/errors.ts';
import { testdir } from '../support/testdir.ts';

t.setTimeout(0);

const NOBODY = 65534;
/** Requests and standard error, in their order. */
let transcript = '';

// Release 0.5.0 answers a POST or a DELETE below /skein/v1/commands like this.
const server = createServer((request, response) => {
  // Some builds of kubectl ask for the server's version by themselves.
  if (request.url?.startsWith('/skein/')) transcript += `${request.method} ${request.url}\n`;
  response.writeHead(405, { 'content-type': 'application/json' });
  response.end(JSON.stringify(failure(405, 'MethodNotAllowed', 'only GET').status));
}).listen(0, '127.0.0.1');
await once(server, 'listening');
t.teardown(() => server.close());

const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
const config = JSON.stringify({
  clusters: [{ name: 'shop', cluster: { server: origin } }],
  contexts: [{ name: 'shop', context: { cluster: 'shop' } }],
  'current-context': 'shop',
});
const home = testdir(t, { '.kube': { config }, 'node.yaml': '{}' });
const environment = { ...process.env };
t.teardown(() => void Object.assign(process.env, environment));
process.env['HOME'] = home;
for (const name of ['KUBECONFIG', 'SKEIN_DATA_DIR', 'SKEIN_CONFIG']) delete process.env[name];

function setVariable(t: Test, name: string, value: string): void {
  process.env[name] = value;
  t.teardown(() => delete process.env[name]);
}

/** Replaces the default data directory, which may belong to a real node. */
async function commandOf(line: string, dataDir = `${home}/no-node`) {
  const program = await createProgram(FEATURES);
  const { command } = findCommand(program, line.split(' '));
  return { program, command: command.setOptionValueWithSource('dataDir', dataDir, 'default') };
}

async function run(t: Test, line: string): Promise<string> {
  const { program } = await commandOf(line);
  transcript = '';
  const { restore } = t.capture(process.stderr, 'write', (text: string) => {
    transcript += text;
  });
  const error = await program.parseAsync(line.split(' '), { from: 'user' }).catch(messageOf);
  restore();
  return transcript + error;
}

await t.test('node access: a write first names a cluster that no flag has chosen', async (t) => {
  const writes = `volume choose v a, volume scrub v, volume undelete v, upgrade --undo,
    upgrade keys remove k, fleet revoke s, fleet token, restore -n shop, backup run nightly,
    network add-range 10.245.0.0/16`;
  for (const line of writes.split(/,\s+/)) {
    t.equal((await run(t, line)).split('\n')[0], `Using the context "shop" (${origin}).`, line);
  }
  for (const line of ['fleet token list', 'volume choose v', 'fleet revoke s --context shop']) {
    t.match(await run(t, line), /^POST /, line);
  }
});

await t.test('node access: an empty --context does not mean the current context', async (t) => {
  t.match(await run(t, 'fleet revoke s --context='), /^--context is empty/);
  t.match(await run(t, 'fleet revoke s --kubeconfig='), /^--kubeconfig is empty/);
});

await t.test('node access: --config and SKEIN_DATA_DIR name the node', async (t) => {
  const restore = `restore -n shop --config ${home}/node.yaml`;
  t.match(await run(t, restore), /^no Skein process answers/);
  t.match(await run(t, `${restore} --context shop`), /^--config .* only one of them/);
  setVariable(t, 'SKEIN_DATA_DIR', `${home}/no-node`);
  t.match(await run(t, 'fleet revoke s'), /^no Skein process answers/);
  t.match(await run(t, 'fleet revoke s --context shop'), /^POST /);
});

await t.test('node access: a forgotten sudo does not select ~/.kube/config', async (t) => {
  mkdirSync(`${home}/private`, { mode: 0 });
  const { command } = await commandOf('fleet revoke', `${home}/private`);
  if (process.geteuid?.() === 0) {
    process.seteuid?.(NOBODY);
    t.teardown(() => process.seteuid?.(0));
  }
  t.throws(() => nodeOf(command), /sudo.* --context/);
  setVariable(t, 'KUBECONFIG', `${home}/.kube/config`);
  t.equal(nodeOf(command).dataDir, undefined);
});

await t.test('node access: an older server leads to the advice to upgrade', async (t) => {
  t.match(await run(t, 'fleet revoke s'), /has to be upgraded/);
});

await t.test('node access: kubectl may run as long as the request allows', async (t) => {
  const timers = t.capture(globalThis, 'setTimeout', setTimeout);
  await run(t, 'restore --list');
  t.ok(timers().some(({ args }) => args[1] === 600_000));
});
