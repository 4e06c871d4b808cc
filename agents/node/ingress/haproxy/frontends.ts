/** The sections of haproxy.cfg for one listener. They depend on no route, host or server certificate. */

import { formatRange, joinHostPort, parseRange } from '../../../../src/lib/ip.ts';
import type { Listener } from '../proxy-state.ts';
import type { RulesConfig } from '../rules/index.ts';
import { HTTP_LOG_LINES, LOG_SOURCE_LINES, STREAM_LOG_LINES } from './access-log.ts';
import { verifyingSocketsOf, verifySettings } from './client-trusts.ts';
import { scopeOf } from './maps.ts';
import { crtListOf, JAIL, NAMES_MAP, ROUTES_MAP, SUFFIXES_MAP, WORKER_USER } from './names.ts';
import { CHECK_LINES } from './request-checks.ts';
import { SHORTCUT_LINES } from './shortcuts.ts';
import { DRAW_DIGITS } from './tables.ts';

export type FrontendOptions = {
  readonly addresses: readonly string[];
  readonly hasAccessLog: boolean;
  /** The lines that run the rules' script. */
  readonly script: Pick<RulesConfig, 'screenPath' | 'screenHeaderNames' | 'frontend'>;
};

/** The longest chain of trusted proxies whose entries in X-Forwarded-For are followed. */
const FORWARDED_HOPS_MAX = 4;
const USE_SLOT = 'use_backend %[var(txn.backend)]';

/** A section of the configuration. */
export const section = (head: string, lines: readonly string[]): string =>
  `${head}\n${lines.map((line) => `  ${line}\n`).join('')}`;

/** Returns the text of a listener's sections. */
export function listenerSections(listener: Listener, options: FrontendOptions): string {
  const { socket, port } = listener;
  const addresses = options.addresses.map((address) => joinHostPort(address, port)).join(',');
  // `transparent` binds an address that is on no device yet.
  const accept = (settings: string) => [
    `bind ${addresses} transparent${settings}`,
    ...whenFrom('balancer', listener.proxyProtocolFrom, [
      'tcp-request connection expect-proxy layer4 if balancer',
    ]),
    `tcp-request session set-dst-port int(${socket.port})`,
  ];
  const http = (bind: string[]) =>
    section(`frontend http-${port}`, [...bind, ...httpLines(listener, options)]);
  const stream = (name: string, lines: string[], hops: string[] = []) =>
    section(`frontend ${name}-${port}`, [...lines, ...streamLines(options), ...hops, USE_SLOT]);
  const handling = lookUp(
    'tcp-request content',
    ['txn.host', 'txn.handling'],
    scopeOf('sni', port),
  );
  if (socket.protocol === 'HTTP') return http(accept(''));
  if (socket.protocol === 'TCP') return stream('tcp', [...accept(''), ...handling]);

  const tls = ` ssl crt-list ${crtListOf(port)}`;
  const https = `${tls} alpn h2,http/1.1`;
  const verifying = verifyingSocketsOf(listener);
  if (verifying.length === 0 && socket.serverNames.every(({ mode }) => mode === 'https'))
    return http(accept(https));

  // The first frontend reads the server name. It hands the connections whose TLS must be terminated
  // to a second frontend, over a Unix socket.
  const inner = (name: string) =>
    `bind unix@${JAIL}${name}-${port}.sock user ${WORKER_USER} mode 600 accept-proxy`;
  const hop = (name: string, socketName = name) =>
    section(`backend to-${name}-${port}`, [
      'mode tcp',
      `server inner unix@/${socketName}-${port}.sock send-proxy-v2`,
    ]);
  return [
    stream(
      'tls',
      [
        ...accept(''),
        'acl passes var(txn.handling) -m beg passthrough',
        'tcp-request inspect-delay 10s',
        'tcp-request content reject unless { req.ssl_hello_type 1 }',
        'tcp-request content set-var(txn.host) req.ssl_sni,lower',
        ...handling,
      ],
      [
        'tcp-request content set-log-level silent unless passes',
        `use_backend to-terminate-${port} if { var(txn.handling) -m beg terminate }`,
        `use_backend to-%[var(txn.handling),field(3,|)]-${port} if { var(txn.handling) -m sub |verify- }`,
        `use_backend to-http-${port} unless passes`,
      ],
    ),
    hop('http'),
    // Numbered sockets leave no files behind when CAs change.
    ...verifying.map(({ trust }, index) => hop(`verify-${trust.id}`, `verify${index}`)),
    http([
      inner('http') + https,
      ...verifying.map((one, index) => inner(`verify${index}`) + verifySettings(one)),
    ]),
    hop('terminate'),
    stream('terminate', [
      inner('terminate') + tls,
      'tcp-request content set-var(txn.host) ssl_fc_sni,lower',
      ...handling,
    ]),
  ].join('');
}

/**
 * Lines that look up the host name in the variable `name`, and set the variable `result` to the
 * value of the most specific pattern that matches.
 */
function lookUp(ruleSet: string, [name, result]: [string, string], scope: string): string[] {
  const set = `${ruleSet} set-var(${result}) var(${name},-)`;
  const unlessFound = `unless { var(${result}) -m found }`;
  return [
    `${set},hex,concat(${scope}),map_str(${NAMES_MAP}) ${unlessFound}`,
    `${set},field(2,.,0),hex,concat(${scope}*),map_str(${NAMES_MAP}) ${unlessFound}`,
    `${set},hex,concat(${scope}),map_end(${SUFFIXES_MAP}) ${unlessFound}`,
  ];
}

/** `lines`, after an ACL of `name` for connections from `cidrs`; nothing without any. */
function whenFrom(name: string, cidrs: readonly string[] | undefined, lines: string[]): string[] {
  const acls = blocksOf(cidrs).map((block) => `acl ${name} src ${block}`);
  return acls.length === 0 ? [] : [...acls, ...lines];
}

/**
 * Parses and reformats the CIDR blocks, so that none of the user's text reaches the configuration.
 */
const blocksOf = (cidrs: readonly string[] = []): string[] =>
  cidrs.flatMap((cidr) => parseRange(cidr) ?? []).map(formatRange);

function streamLines({ hasAccessLog }: FrontendOptions): string[] {
  const draws = 10 ** DRAW_DIGITS;
  const set = 'tcp-request content set-var';
  return [
    'mode tcp',
    'timeout client 1h',
    ...(hasAccessLog ? STREAM_LOG_LINES : []),
    // Pad the random number with zeros: adding `draws` gives it a leading 1, which `bytes(1)` then
    // cuts off.
    `${set}(txn.draw) rand(${draws}),add(${draws}),concat(),bytes(1)`,
    `${set}(txn.route) var(txn.handling),field(2,|),concat(:,txn.draw),map_beg(${ROUTES_MAP})`,
    `${set}(txn.backend) var(txn.route),field(1,|)`,
    `${set}(txn.sni) var(txn.route),field(2,|),b64dec`,
  ];
}

function httpLines(listener: Listener, { hasAccessLog, script }: FrontendOptions): string[] {
  const { port, socket } = listener;
  return [
    'http-request set-var(txn.host) req.fhdr(host),field(1,:),lower,rtrim(.)',
    ...forwardedLines(listener),
    ...(hasAccessLog ? HTTP_LOG_LINES : []),
    ...CHECK_LINES,
    ...DROP_LINES,
    ...(socket.protocol === 'TLS' ? misdirectedLines(port) : []),
    ...lookUp('http-request', ['txn.host', 'req.table'], scopeOf('host', port)),
    'http-request set-var(req.key) path,hex unless unusual',
    ...script.screenPath,
    ...(listener.keepsUnderscores ? [] : script.screenHeaderNames),
    `http-request set-var(req.route) var(req.table),concat(:,req.key,$),map_beg(${ROUTES_MAP})`,
    'http-request set-var(txn.backend,ifnotempty) var(req.route),field(1,|)',
    'http-request set-var(txn.rules,ifnotempty) var(req.route),field(3,|)',
    ...(hasAccessLog ? LOG_SOURCE_LINES : []),
    'acl scripted var(txn.rules) -m found',
    // Most requests skip the remaining lines.
    'http-request allow unless scripted || { req.fhdr(content-length) -m found }',
    ...SHORTCUT_LINES,
    // Before the script, so that a route's filter can remove them.
    ...RESPONSE_LINES,
    ...script.frontend,
    // Wait for the start of the body, so that a slow upload does not occupy an endpoint. A body
    // without a Content-Length may be a stream, and is not waited for.
    'http-request wait-for-body time 20s at-least 16k if { req.fhdr(content-length) -m found }',
    USE_SLOT,
    'default_backend not-found',
  ];
}

/** Adds the headers that the Ingress conformance features expect, if the backend has left them out. */
const RESPONSE_LINES = [
  'http-response add-header server skein unless { res.fhdr(server) -m found }',
  'http-response add-header date %[date,http_date] unless { res.fhdr(date) -m found }',
];

/** The headers that the proxy sets, and that a backend therefore trusts. */
const OWN_HEADERS =
  'x-(real-ip|scheme|request-id|(original-)?forwarded-(for|host|port|proto|scheme|prefix))|ssl-client-.*';

/** Removes headers by which a client could pose as the proxy, or steer its connection to a backend. */
const DROP_LINES = [
  // Many servers take `x_real_ip` for `x-real-ip`.
  `http-request del-header '^(?=.*[^a-z-])(${OWN_HEADERS.replaceAll('-', '[^a-z0-9]')})$' -m reg if odd_names`,
  // After such an upgrade the client's requests would reach the backend past all rules.
  'http-request del-header upgrade if { req.hdr(upgrade) -i h2c h2 }',
  // A proxy behind this one would remove the headers that `connection` names.
  'acl upgrades req.hdr(connection) -i upgrade',
  'http-request set-header connection upgrade if upgrades',
  'http-request del-header connection unless upgrades { req.fhdr(upgrade) -m found }',
  'http-request del-header keep-alive',
  // CGI programs would take it for the variable HTTP_PROXY.
  'http-request del-header proxy',
];

/**
 * Lines that answer 421 (Misdirected Request) if the request's host belongs to a different server
 * name than the connection's SNI, and the SNI's server name is strict.
 */
function misdirectedLines(port: number): string[] {
  const scope = scopeOf('sni', port);
  const ifOther = (line: string) => line.replace(' unless { ', ' if { var(req.sni) -m found } !{ ');
  return [
    'http-request set-var(req.sni) ssl_fc_sni,lower unless { ssl_fc_sni,strcmp(txn.host) eq 0 }',
    ...lookUp('http-request', ['req.sni', 'req.asked'], scope).map(ifOther),
    ...lookUp('http-request', ['txn.host', 'req.meant'], scope).map(ifOther),
    'http-request return status 421 if { var(req.asked) -m beg strict } { var(req.meant) -m found } !{ var(req.meant),strcmp(req.asked) eq 0 }',
  ];
}

/** Sets `txn.client`, and the headers that tell a backend about the client. */
function forwardedLines({ socket, forwardedHeadersFrom }: Listener): string[] {
  const trusted = blocksOf(forwardedHeadersFrom);
  const scheme = socket.protocol === 'TLS' ? 'https' : 'http';
  const unlessForwarder = trusted.length === 0 ? '' : ' unless forwarder';
  const unlessForwarded = (name: string) =>
    unlessForwarder && `${unlessForwarder} { req.fhdr(${name}) -m found }`;
  const believable = (name: string, value: string) =>
    `http-request set-header ${name} ${value}${unlessForwarded(name)}`;
  // From the right, the first address that is not a trusted proxy's is the client's.
  const hops = Array.from(
    { length: FORWARDED_HOPS_MAX },
    (_, hop) =>
      `http-request set-var(txn.client) req.hdr_ip(x-forwarded-for,-${hop + 1}) if forwarded`,
  );
  return [
    'http-request set-var(txn.client) src',
    ...whenFrom('forwarder', forwardedHeadersFrom, [
      ...trusted.map((block) => `acl forwarded var(txn.client) -m ip ${block}`),
      ...hops,
    ]),
    ...['for', 'host'].flatMap((name) => [
      `http-request del-header x-original-forwarded-${name}`,
      `http-request add-header x-original-forwarded-${name} %[req.fhdr(x-forwarded-${name})] if { req.fhdr(x-forwarded-${name}) -m found }`,
    ]),
    'http-request set-header x-forwarded-for %[var(txn.client)]',
    'http-request set-header x-real-ip %[var(txn.client)]',
    believable('x-forwarded-proto', scheme),
    believable('x-forwarded-host', '%[req.fhdr(host)]'),
    believable('x-forwarded-port', `${socket.port}`),
    `http-request del-header forwarded${unlessForwarder}`,
    `http-request del-header ssl-client- -m beg${unlessForwarder}`,
    'http-request set-header x-forwarded-scheme %[req.fhdr(x-forwarded-proto)]',
    'http-request set-header x-scheme %[req.fhdr(x-forwarded-proto)]',
    'http-request add-header x-request-id %[uuid] unless { req.fhdr(x-request-id) -m found }',
  ];
}
