/**
 * Authenticators and authorizers of this node's API, from its settings. Files are read once, at the
 * start.
 */

import { readPolicyFile } from '../../api/auth/abac.ts';
import type { TokenLookup } from '../../api/auth/authenticator.ts';
import { createPermissions, type Permissions } from '../../api/auth/authorization-modes.ts';
import { type OpenIdOptions, openIdTokens } from '../../api/auth/openid.ts';
import { bootstrapTokens, readTokenFile } from '../../api/auth/static-tokens.ts';
import type { Clock } from '../../lib/clock.ts';
import { readTextFile } from '../../lib/decode-text.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { AccessConfig } from '../../settings/access-settings.ts';
import { flagOf, type SettingKey } from '../../settings/settings.ts';
import type { StoreReader } from '../../store/types.ts';

export type AccessComponents = {
  readonly store: StoreReader;
  readonly clock: Clock;
  readonly log: Logger;
};

/** Returns the authorizers of --authorization-mode. Rejects with config-invalid. */
export async function permissionsOf(
  { store }: AccessComponents,
  config: AccessConfig,
): Promise<Permissions> {
  const { authorizationMode: modes } = config;
  const policies = await contentOf(config, 'authorizationPolicyFile');
  if (modes.includes('ABAC') !== (policies !== undefined)) {
    const why = '--authorization-mode=ABAC and --authorization-policy-file belong together';
    throw new SkeinError('config-invalid', why);
  }
  return createPermissions(store, modes, {
    ...(policies !== undefined && { policies: readPolicyFile(policies) }),
  });
}

/**
 * Returns the authenticators of bearer tokens other than those of service accounts. Rejects with
 * config-invalid.
 */
export async function tokenLookups(
  { store, clock, log }: AccessComponents,
  config: AccessConfig,
): Promise<readonly TokenLookup[]> {
  const lookups = [bootstrapTokens(store, clock)];
  const tokens = await contentOf(config, 'tokenAuthFile');
  if (tokens !== undefined) lookups.push(readTokenFile(tokens));
  const openId = await openIdOf(config);
  return openId === undefined ? lookups : [...lookups, openIdTokens({ clock, log }, openId)];
}

/** Returns the provider of the --oidc-* settings, if there is one. Rejects with config-invalid. */
export async function openIdOf(config: AccessConfig): Promise<OpenIdOptions | undefined> {
  const { oidcIssuerUrl: issuerUrl, oidcClientId: clientId } = config;
  if ((issuerUrl === '') !== (clientId === '')) {
    const why = '--oidc-issuer-url and --oidc-client-id belong together';
    throw new SkeinError('config-invalid', why);
  }
  if (issuerUrl === '') return undefined;
  const authorityPem = await contentOf(config, 'oidcCaFile');
  return {
    issuerUrl,
    clientId,
    usernameClaim: config.oidcUsernameClaim,
    usernamePrefix: config.oidcUsernamePrefix,
    groupsClaim: config.oidcGroupsClaim,
    groupsPrefix: config.oidcGroupsPrefix,
    ...(authorityPem !== undefined && { authorityPem }),
  };
}

async function contentOf(
  config: AccessConfig,
  key: SettingKey & ('authorizationPolicyFile' | 'tokenAuthFile' | 'oidcCaFile'),
): Promise<string | undefined> {
  const path = config[key];
  if (path === '') return undefined;
  return readTextFile(path).catch((cause: unknown) => {
    throw new SkeinError('config-invalid', `${flagOf(key)}: ${messageOf(cause)}`, { cause });
  });
}
