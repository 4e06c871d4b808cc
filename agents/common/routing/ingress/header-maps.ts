/** The ConfigMaps of headers that `custom-headers` and `auth-proxy-set-headers` name. */

import { formatKey } from '../../../../src/client/keys.ts';
import {
  KNOWN_VARIABLES,
  parseParts,
} from '../../../../src/resources/networking/nginx-variables.ts';
import type { HeaderTemplate } from '../model.ts';
import { isFieldValue, isToken, type Unfit } from '../references.ts';
import { referenceOf, type ServedIngress } from './served-ingress.ts';

export type HeaderMap = {
  /** The valid ones, with names in lower case. */
  readonly headers: readonly (readonly [name: string, value: string])[];
  readonly problems: readonly string[];
};

const CHARACTERS_MAX = 8192;
/** Headers that control the connection or say where a message ends. They must not be set. */
const FRAMING_HEADER =
  /^(content-length|transfer-encoding|connection|upgrade|keep-alive|te|trailer)$/;

/** Reads the headers from the ConfigMap that the setting names. Empty if the setting is absent. */
export function findHeaders(
  owner: ServedIngress,
  setting: 'custom-headers' | 'auth-proxy-set-headers',
): HeaderMap {
  const none = (...problems: string[]) => ({ headers: [], problems });
  const key = referenceOf(owner, setting);
  if (key === undefined) return none();
  if ('problem' in key) return none(key.problem);
  const at = `ConfigMap ${formatKey(key)}`;
  const map = owner.view.get('ConfigMap', key);
  if (map === undefined) return none(`${at} does not exist`);
  if (JSON.stringify(map.data ?? {}).length > CHARACTERS_MAX)
    return none(`${at} has more than ${CHARACTERS_MAX} characters`);
  const headers: [string, string][] = [];
  const problems: string[] = [];
  for (const [given, text] of Object.entries(map.data ?? {})) {
    const [name, value] = [given.toLowerCase(), text.trim()];
    if (isToken(name) && !FRAMING_HEADER.test(name) && isFieldValue(value))
      headers.push([name, value]);
    else problems.push(`${given} of ${at} must be one line, and no header of the connection`);
  }
  return { headers, problems };
}

/** The headers that annotations add for the service of `auth-url`, which may decide by any of them. */
export function authHeadersOf(owner: ServedIngress): readonly HeaderTemplate[] | Unfit {
  const unfit = (why: string) => ({ problem: `auth-proxy-set-headers: ${why}` });
  const { headers, problems } = findHeaders(owner, 'auth-proxy-set-headers');
  if (problems[0] !== undefined) return unfit(problems[0]);
  const redirect = owner.settings['auth-request-redirect'];
  const templates: HeaderTemplate[] = redirect ? [['x-auth-request-redirect', redirect]] : [];
  for (const [name, text] of headers) {
    const value = parseParts(text);
    if (value === undefined) return unfit(`${name} may have no variables but ${KNOWN_VARIABLES}`);
    templates.push([name, value]);
  }
  return templates;
}
