/** The commands of features with only a kubeconfig. A sandbox has no features, so this needs a lab. */

import { spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import t from 'tap';
import { type Output, outputOf } from '../../src/lab/cluster.ts';
import { testdir } from '../support/testdir.ts';
import { TestCluster } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const DEADLINE_MS = 120_000;
const cluster = await TestCluster.start(t, { name: 'e2e-remote', nodes: 1 });

function skein(line: string): Promise<Output> {
  const words = [...line.split(' '), '--kubeconfig', cluster.kubeconfig];
  return outputOf(spawn(SKEIN, words), DEADLINE_MS);
}

const json = async (line: string) => JSON.parse((await skein(`${line} -o json`)).stdout);

await t.test('remote: a token of a hub is created, listed and withdrawn', async (t) => {
  t.match(await skein('fleet token --name shop'), { code: 0 });
  const { tokens } = await json('fleet token list');
  t.match(tokens, [{ site: 'shop' }]);
  t.match(await skein(`fleet token withdraw ${tokens[0].id}`), { code: 0 });
  t.strictSame(await json('fleet token list'), { tokens: [] });
});

await t.test('remote: a signing key is added, listed and removed', async (t) => {
  const key = generateKeyPairSync('ed25519').publicKey.export({ type: 'spki', format: 'pem' });
  t.match(await skein(`upgrade keys add ${testdir(t, { key: String(key) })}/key`), { code: 0 });
  const { keys } = await json('upgrade keys list');
  t.match(await skein(`upgrade keys remove ${keys[0].fingerprint}`), { code: 0 });
  t.strictSame(await json('upgrade keys list'), { keys: [] });
  t.strictSame(await json('upgrade status'), []);
});

await t.test(
  'remote: the commands of volumes, backups and sites answer as on the node',
  async (t) => {
    t.strictSame(await json('volume list'), { volumes: [] });
    t.strictSame(await json('backup list'), { schedules: [], runs: [] });
    const refusals = {
      'volume scrub shop/data': /there is no claim "shop\/data"/,
      'volume choose shop/data': /there is no claim "shop\/data"/,
      'backup run nightly': /^skein: there is no BackupSchedule "nightly"/,
      'restore --list': /^skein: (?!Internal).*BackupSchedule/,
      'restore -n shop': /restore\/shop-\w+ is withdrawn/,
      'fleet accept absent': /see: kubectl --kubeconfig \S+ get sites\n$/,
    };
    for (const [line, stderr] of Object.entries(refusals)) {
      t.match(await skein(line), { code: 1, stderr }, line);
    }
  },
);
