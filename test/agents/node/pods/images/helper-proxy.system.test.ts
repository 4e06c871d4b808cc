/** A credential helper that asks its cloud for a token, behind a real Squid. */

import { readFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import { Keyring } from '../../../../../agents/node/pods/images/keyring.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { behindCompanyProxy, OUTSIDE, PROXY_PASSWORD } from '../../../../support/company-proxy.ts';
import { scratch } from '../../../../support/data-dir.ts';
import { serveTls } from '../../../../support/outbound.ts';

t.test("credential helper: it gets Skein's proxy and CAs, and a failed hop is named", async (t) => {
  const proxy = await behindCompanyProxy(t);
  const answer = JSON.stringify({ Username: 'me', Secret: 'cloud-token' });
  const port = await serveTls(t, proxy.ca, (_, response) => response.end(answer));
  const folder = await scratch(t);
  const script = `#!/bin/sh\nenv > ${folder}/env\nexec curl -qfsS https://${OUTSIDE}:${port}/\n`;
  await writeFile(`${folder}/docker-credential-cloud`, script, { mode: 0o755 });
  const configPath = `${folder}/config.json`;
  await writeFile(configPath, JSON.stringify({ credsStore: 'cloud' }));
  Object.assign(process.env, {
    PATH: `${folder}:${process.env['PATH']}`,
    HTTPS_PROXY: proxy.url,
    SKEIN_HTTPS_PROXY: proxy.url,
  });
  const warnings: object[] = [];
  const log = { ...silentLogger, warn: (facts: object) => void warnings.push(facts) };
  const keyring = new Keyring({ objects: {} as never, log }, { configPath });
  const auths = async () =>
    (
      await keyring.keysFor(
        { namespace: 'default', pullSecrets: [] },
        'a.test/app:1',
        new AbortController().signal,
      )
    ).auths;

  t.match(await auths(), [{ username: 'me', password: 'cloud-token' }]);
  t.notOk(PROXY_PASSWORD.test(await readFile(`${folder}/env`, 'utf8')), 'no password');
  await proxy.stop();
  t.strictSame(await auths(), []);
  t.match(warnings, [{ cause: new RegExp(`^the proxy ${proxy.name}.* cannot be reached`) }]);
});
