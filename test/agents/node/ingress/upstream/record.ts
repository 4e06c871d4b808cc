/**
 * Records nginx's answers: `node test/agents/node/ingress/upstream/record.ts`, as root. It needs
 * Debian's nginx, libnginx-mod-http-headers-more-filter and libnginx-mod-http-set-misc.
 */

import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stringify } from 'yaml';
import { waitUntil } from '../../../../../src/lab/wait.ts';
import { ask } from '../../../../e2e/ingress/clients.ts';
import { enterNamespaces } from '../../../../support/unshared.ts';
import { LOOPBACK } from '../haproxy/models.ts';
import { PASSWORD_FILE, RECORDING } from './cases.ts';
import { askAll, KEY_PAIR, startBackends } from './exchange.ts';
import { nginxConfig } from './nginx-config.ts';

enterNamespaces(import.meta.filename);

const directory = await mkdtemp(join(tmpdir(), 'nginx-'));
const files = {
  'nginx.conf': nginxConfig(),
  'tls.pem': `${KEY_PAIR.certificatePem}\n${KEY_PAIR.keyPem}`,
  users: PASSWORD_FILE,
};
for (const [name, text] of Object.entries(files)) await writeFile(join(directory, name), text);
const nginx = spawn('nginx', ['-p', directory, '-c', 'nginx.conf'], { stdio: 'inherit' });
try {
  using backends = await startBackends();
  await waitUntil('nginx', () => ask(LOOPBACK, 'http://unknown.test/'));
  const version = /nginx\/\S+/.exec(`${spawnSync('nginx', ['-v']).stderr}`);
  const answers = stringify(await askAll(backends), { lineWidth: 0 });
  await writeFile(RECORDING, `# Recorded from ${version} by record.ts.\n${answers}`);
} finally {
  if (nginx.kill()) await once(nginx, 'exit');
  await rm(directory, { recursive: true });
}
