/**
 * Makes the user's HTTP proxy apply to downloads only. A proxy cannot connect to a lab or to a
 * test's own network namespaces, so a test file gets each proxy variable under another name. The
 * helpers that download from npm or Debian restore the usual names. Pure.
 */

import { isProxyVariable } from '../../src/lab/environment.ts';

const PREFIX = 'TEST_DOWNLOAD_';

/** Returns the changes to `environment` that rename its proxy variables. */
export function hideProxies(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const proxies = Object.entries(environment).filter(([name]) => isProxyVariable(name));
  return Object.fromEntries(
    proxies.flatMap(([name, value]) => [
      [name, undefined],
      [PREFIX + name, value],
    ]),
  );
}

/** Returns the whole environment for a program that may download. */
export function withProxies(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const hidden = Object.entries(environment).filter(([name]) => name.startsWith(PREFIX));
  const restored = hidden.map(([name, value]) => [name.slice(PREFIX.length), value]);
  return { ...environment, ...Object.fromEntries(restored) };
}
