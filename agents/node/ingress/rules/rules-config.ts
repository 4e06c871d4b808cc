/** The Lua program and the fixed lines of haproxy.cfg that call it. */

import { readFile } from 'node:fs/promises';

/** The paths must contain no spaces or quotes. */
export type RulesPaths = {
  /** Holds the files of `readScripts`. */
  readonly scriptDirectory: string;
  /** The map of `haproxy/tables.ts`, named as in haproxy.cfg. */
  readonly routesMap: string;
  /** HAProxy's chroot; the next two paths are absolute within it. Default: none. */
  readonly chroot?: string;
  /** Holds the files of `rulesEncoder`; `txn.rules` is a name in it. */
  readonly rulesDirectory: string;
  /**
   * The Unix socket of the relay frontend, which HAProxy binds. A process that can connect to it
   * reaches every backend.
   */
  readonly relaySocket: string;
  /** The user that HAProxy runs as. Default: the one that starts it. */
  readonly user?: string;
};

export type RulesConfig = {
  readonly global: readonly string[];
  /** For HTTP frontends, after `req.table` is set: sets `req.key` under the ACL `unusual`. */
  readonly screenPath: readonly string[];
  /**
   * After `screenPath`: removes the headers of the ACL `odd_names` from a request for an Ingress.
   */
  readonly screenHeaderNames: readonly string[];
  /** For HTTP frontends, between setting `txn.rules` and `use_backend %[var(txn.backend)]`. */
  readonly frontend: readonly string[];
  /** For HTTP backends. */
  readonly backend: readonly string[];
  /** Whole sections, after `defaults`. */
  readonly sections: readonly string[];
};

const SCRIPTS = [
  'actions',
  'addresses',
  'basic-auth',
  'body',
  'changes',
  'client-certificate',
  'cors',
  'external-auth',
  'filters',
  'limits',
  'main',
  'match',
  'mirror',
  'paths',
  'regex',
  'relay',
  'request',
  'responses',
  'rule-file',
  'screen',
  'template',
];

/** The variables that relay.lua passes as headers. */
const RELAYED = ['backend', 'sni', 'timeout', 'server', 'cookie', 'cookie_attributes'];
/**
 * The size of the rate limits' stick table, which has an entry for each pair of a client and a
 * rule. When it is full, the oldest entry is dropped.
 */
const LIMITED_CLIENTS_MAX = '100k';
/** Practically no timeout. The timeouts that matter apply on the other side of the relay. */
const NO_TIMEOUT = '23d';

const isSet = (name: string) => `{ var(txn.${name}) -m found }`;

/** The text of each Lua file, by its name. */
export async function readScripts(): Promise<Map<string, string>> {
  const read = async (name: string) =>
    [`${name}.lua`, await readFile(new URL(`./lua/${name}.lua`, import.meta.url), 'utf8')] as const;
  return new Map(await Promise.all(SCRIPTS.map(read)));
}

/** The lines depend on the paths alone. */
export function rulesConfig(paths: RulesPaths): RulesConfig {
  return {
    global: [
      `setenv SKEIN_RULES_DIRECTORY ${paths.rulesDirectory}`,
      `setenv SKEIN_RULES_RELAY ${paths.relaySocket}`,
      `setenv SKEIN_RULES_ROUTES ${paths.routesMap}`,
      `lua-prepend-path ${paths.scriptDirectory}/?.lua`,
      `lua-load-per-thread ${paths.scriptDirectory}/main.lua`,
    ],
    screenPath: screenLines('path', 'unusual'),
    screenHeaderNames: screenLines('header_names', 'odd_names'),
    frontend: [
      `http-request lua.rules_request if ${isSet('rules')}`,
      // Lua can neither create a stick table entry nor set its tags, so it pauses for these lines.
      `http-request track-sc1 var(txn.limit_key) table rules_limits if ${isSet('limit_key')}`,
      `http-request sc-set-gpt(0,1) var(txn.origin1) if ${isSet('origin1')}`,
      `http-request sc-set-gpt(1,1) var(txn.origin2) if ${isSet('origin2')}`,
      `http-request lua.rules_request if ${isSet('limit_key')}`,
      // HAProxy continues after a script that failed or ran out of time, so refuse any request that
      // the script has not admitted.
      `http-request return status 500 if ${isSet('rules')} !${isSet('admitted')}`,
      `http-response lua.rules_response if ${isSet('unedited')}`,
      `http-response return status 500 if ${isSet('unedited')}`,
    ],
    backend: [
      `http-request set-timeout server var(txn.timeout) if ${isSet('timeout')}`,
      `http-request set-timeout tunnel var(txn.timeout) if ${isSet('timeout')}`,
      `use-server %[var(txn.server)] if ${isSet('server')}`,
      'http-response add-header set-cookie %[var(txn.cookie)]%[srv_name]%[var(txn.cookie_attributes)]' +
        ` if ${isSet('cookie')} !{ srv_name,strcmp(txn.server) eq 0 }`,
    ],
    sections: [
      ...section('backend rules_limits', [
        // The keys are binary, and so padded to a fixed length. With string keys, two threads of
        // HAProxy 3.0 can create the same key twice.
        `stick-table type binary len 64 size ${LIMITED_CLIENTS_MAX} expire 3h store gpt(2),gpc(2),conn_cur`,
      ]),
      ...bodyBackend(paths),
      ...relayFrontend(paths),
    ],
  };
}

function screenLines(step: string, acl: string): string[] {
  return [
    `http-request lua.screen_${step} if ${acl}`,
    `http-request return status 500 if ${acl} !${isSet(`screened_${step}`)}`,
  ];
}

/**
 * The backend that inspects request bodies. A Lua filter slows down every request of the section
 * that it is in, so only the requests that need the filter are sent here.
 */
function bodyBackend({ relaySocket }: RulesPaths): string[] {
  return section('backend rules_body', [
    'mode http',
    'filter lua.rules_body',
    'retries 0',
    // On a shared HTTP/2 connection one stalled upload would hold up the others.
    'http-reuse never',
    'option http-server-close',
    `timeout server ${NO_TIMEOUT}`,
    `timeout tunnel ${NO_TIMEOUT}`,
    // A filter can only fail a request, which gives 400. Turn that into 413 if the body was too
    // large.
    'http-error status 400',
    `http-after-response set-status 413 if ${isSet('too_large')}`,
    // The hop speaks the backend's protocol. HTTP/1.1 would break gRPC's responses without a
    // body, and in HTTP/2 HAProxy 2.6 ends a body that was cut off as if it were complete.
    `use-server h2 if ${isSet('h2')}`,
    `server http1 unix@${relaySocket}`,
    `server h2 unix@${relaySocket} proto h2 weight 0`,
  ]);
}

function relayFrontend({ chroot = '', relaySocket, user }: RulesPaths): string[] {
  return section('frontend rules_relay', [
    'mode http',
    `bind unix@${chroot}${relaySocket} mode 600${user === undefined ? '' : ` user ${user}`}`,
    // Needed for request targets that are not ASCII. The relay's requests have already passed the
    // checks of another frontend.
    'option accept-invalid-http-request',
    'no log',
    `timeout client ${NO_TIMEOUT}`,
    ...RELAYED.map((name) => `http-request set-var(txn.${name}) req.fhdr(x-skein-relay-${name})`),
    ...['src', 'dst', 'src-port', 'dst-port'].map(
      (name) => `http-request set-${name} req.fhdr(x-skein-relay-${name})`,
    ),
    'http-request del-header x-skein-relay- -m beg',
    'use_backend %[var(txn.backend)]',
  ]);
}

function section(head: string, lines: readonly string[]): string[] {
  return [head, ...lines.map((line) => `  ${line}`)];
}
