/** What root reads for a witness: its socket, and the keys of the machine. */

import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { symlink, writeFile } from 'node:fs/promises';
import { createServer, type RequestListener } from 'node:http';
import { text } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { controlSocketPath } from '../../../../src/control/client.ts';
import { packagesThrough } from '../../../../src/features/maintenance/witness/installer-service.ts';
import {
  readTrustedKeys,
  trustKey,
} from '../../../../src/features/maintenance/witness/trusted-keys.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { TRUSTED_KEYS_DIR } from '../../../../src/witness/service-paths.ts';
import { scratch } from '../../../support/data-dir.ts';

/** Returns a data directory whose control socket `listener` serves. */
async function serve(t: Test, listener: RequestListener): Promise<string> {
  const directory = await scratch(t);
  const server = createServer(listener);
  await once(server.listen(controlSocketPath(directory)), 'listening');
  t.teardown(() => server.close().closeAllConnections());
  return directory;
}

async function read(directory: string): Promise<string> {
  const request = { image: '', digest: '', offset: 0 };
  const opened = await packagesThrough(directory, 'a').open(request, AbortSignal.timeout(10_000));
  return text(opened.chunks);
}

t.test("witness installer: it follows no link in the place of the witness' socket", async (t) => {
  let requests = 0;
  const real = await serve(t, (_, response) => response.end(`answer ${++requests}`));
  const linked = await scratch(t);
  await symlink(controlSocketPath(real), controlSocketPath(linked));
  await t.rejects(read(linked), /no socket of the witness/);
  t.equal(await read(real), 'answer 1');
});

t.test('witness installer: it does not read a refusal without end', async (t) => {
  const directory = await serve(t, (_, response) => {
    response.writeHead(400).write('x'.repeat(1024 * 1024));
  });
  await t.rejects(read(directory), /unexpected answer: x/);
});

t.test('witness installer: a file that is no key does not void the other keys', async (t) => {
  const root = await scratch(t);
  const { publicKey } = generateKeyPairSync('ed25519');
  const pem = String(publicKey.export({ type: 'spki', format: 'pem' }));
  await trustKey(pem, root);
  await writeFile(`${root}${TRUSTED_KEYS_DIR}/id_ed25519.pub`, 'ssh-ed25519 AAAA');
  t.strictSame(await readTrustedKeys(root, silentLogger), [pem]);
});
