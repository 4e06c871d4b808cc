/** Settings for authentication and authorization: their combinations, and the files they name. */

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import t from 'tap';
import { systemClock } from '../../../src/lib/clock.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { permissionsOf, tokenLookups } from '../../../src/node/serving/access.ts';
import { resolveConfig } from '../../../src/settings/config.ts';
import { createLocalStore } from '../../support/local-store.ts';

const parts = { store: createLocalStore(), clock: systemClock, log: silentLogger };
const configOf = (flags: Record<string, unknown>) =>
  resolveConfig({ flags, environment: {} }).config;
const directory = await mkdtemp(`${tmpdir()}/skein-access-`);
t.teardown(() => rm(directory, { recursive: true }));

t.test('access: settings that require each other are refused alone', async (t) => {
  const refused = (message: RegExp) => ({ code: 'config-invalid', message });
  const both = refused(/belong together/);
  await t.rejects(permissionsOf(parts, configOf({ authorizationMode: 'ABAC' })), both);
  await writeFile(`${directory}/policy`, '');
  const policy = { authorizationPolicyFile: `${directory}/policy` };
  await t.rejects(permissionsOf(parts, configOf(policy)), both);
  await t.rejects(tokenLookups(parts, configOf({ oidcClientId: 'skein' })), both);
  const absent = configOf({ tokenAuthFile: `${directory}/absent` });
  await t.rejects(tokenLookups(parts, absent), refused(/^--token-auth-file: ENOENT/));
});

t.test('access: users in the files are authenticated and authorized by them', async (t) => {
  await writeFile(`${directory}/tokens`, 'secret,ann,1,"dev"\n');
  const spec = { group: 'dev', resource: 'pods', namespace: '*' };
  const line = { apiVersion: 'abac.authorization.kubernetes.io/v1beta1', kind: 'Policy', spec };
  await writeFile(`${directory}/policy`, JSON.stringify(line));
  const config = configOf({
    tokenAuthFile: `${directory}/tokens`,
    authorizationMode: 'RBAC,ABAC',
    authorizationPolicyFile: `${directory}/policy`,
  });
  const lookups = await tokenLookups(parts, config);
  const found = await Promise.all(lookups.map((lookup) => lookup('secret')));
  const user = found.find((one) => one !== undefined);
  t.match(user, { name: 'ann', groups: ['dev'] });
  const { authorizer } = await permissionsOf(parts, config);
  const rest = { group: '', subresource: '', namespace: 'default', name: '' };
  const may = (resource: string) =>
    user !== undefined && authorizer.authorize({ user, verb: 'list', resource, ...rest }).allowed;
  t.ok(may('pods'));
  t.notOk(may('secrets'));
});
