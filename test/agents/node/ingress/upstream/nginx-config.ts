/**
 * Configures nginx for the cases with the directives that ingress-nginx's template has for them at
 * its defaults. Its Lua code for redirects is expressed by directives. It shares no code with the
 * translator, whose results it is there to evaluate.
 */

import { CASES, type Case, CONFIG_MAPS, shapesOf } from './cases.ts';
import { PORTS } from './exchange.ts';

type Annotations = Readonly<Record<string, string | undefined>>;
type Location = {
  readonly path: string;
  readonly isExact: boolean;
  readonly service: string;
  readonly annotations: Annotations;
};

const MODULES = ['ndk_http', 'ngx_http_set_misc', 'ngx_http_headers_more_filter'];
const LISTEN = 'listen 127.0.0.1:80; listen 127.0.0.1:443 ssl;';
const PROXY_HEADERS = {
  Upgrade: '$http_upgrade',
  Connection: '$connection_upgrade',
  'X-Request-ID': '$req_id',
  'X-Real-IP': '$remote_addr',
  'X-Forwarded-For': '$remote_addr',
  'X-Forwarded-Host': '$http_host',
  'X-Forwarded-Port': '$server_port',
  'X-Forwarded-Proto': '$scheme',
  'X-Forwarded-Scheme': '$scheme',
  'X-Scheme': '$scheme',
  'X-Original-Forwarded-For': '$http_x_forwarded_for',
  'X-Original-Forwarded-Host': '$http_x_forwarded_host',
  Proxy: '',
};

const when = (value: unknown, text: string) => (value ? text : '');
const itemsOf = (list = '') => list.split(/\s*,\s*/).filter(Boolean);
const each = (list: string | undefined, line: (item: string) => string) =>
  itemsOf(list).map(line).join('\n');
const setHeaders = (headers: Annotations) =>
  Object.entries(headers)
    .map(([name, value]) => `proxy_set_header ${name} "${value}";`)
    .join('\n');

/** For nginx with a prefix directory that holds `tls.pem` and `users`. */
export function nginxConfig(): string {
  return `
    ${MODULES.map((name) => `load_module /usr/lib/nginx/modules/${name}_module.so;`).join('\n')}
    daemon off; error_log stderr crit; user root; pid nginx.pid; events {}
    http {
      access_log off; uninitialized_variable_warn off; port_in_redirect off;
      server_names_hash_bucket_size 128; proxy_headers_hash_bucket_size 128;
      proxy_http_version 1.1;
      ssl_certificate tls.pem; ssl_certificate_key tls.pem;
      map $http_upgrade $connection_upgrade { default upgrade; '' ''; }
      map $http_x_request_id $req_id { default $http_x_request_id; '' $request_id; }
      map $request_uri $trimmed_uri { default $request_uri; ~^(.*)/$ $1; }
      upstream auth.default.svc.cluster.local { server 127.0.0.1:${PORTS['auth']}; }
      server { ${LISTEN} return 404; }
      ${Object.entries(CASES).map(serversOf).join('\n')}
    }`;
}

function serversOf([name, one]: [string, Case]): string {
  const annotations: Annotations = one.annotations ?? {};
  const locations = locationsOf(one);
  const usesRegex = locations.some((location) => asksForRegex(location.annotations));
  const blocks = locations.map((location, index) => {
    const { path, isExact } = location;
    const match = usesRegex ? `~* "^${path}"` : `${when(isExact, '=')} "${path}"`;
    return `
      ${authLocationsOf(location.annotations, index)}
      location ${match} {
        set $namespace default; set $service_port 80; set $service_name ${location.service};
        ${when(location.annotations['limit-rpm'], limitOf(name, location.annotations))}
        ${accessOf(location.annotations, index)}
        ${corsOf(location.annotations)}
        ${redirectsOf(location.annotations, one)}
        ${forwardOf(location)}
      }`;
  });
  const rate = annotations['limit-rpm'];
  const toOwnName = `return 308 $scheme://${name}.test:$server_port$trimmed_uri;`;
  const root = annotations['app-root'];
  return `
    ${when(rate, `limit_req_zone $binary_remote_addr zone=${name}:1m rate=${rate}r/m;`)}
    ${when(annotations['from-to-www-redirect'], `server { ${LISTEN} server_name www.${name}.test; ${toOwnName} }`)}
    server {
      ${LISTEN} server_name ${name}.test ${itemsOf(annotations['server-alias']).join(' ')};
      ${when(root, `if ($uri = /) { return 302 $scheme://$http_host${root}; }`)}
      ${blocks.join('\n')}
      ${when(!locations.some(({ path }) => path === '/'), 'location / { return 404; }')}
    }`;
}

const asksForRegex = (annotations: Annotations) =>
  Boolean(annotations['use-regex'] ?? annotations['rewrite-target']);

/** The longest first. A Prefix becomes two locations. */
function locationsOf(one: Case): Location[] {
  const all = shapesOf(one).flatMap(({ annotations = {}, paths = ['/ a'] }) =>
    paths.flatMap((text): Location[] => {
      const [, type, path = '', service = ''] = /^([=~]?)(\S+) (\w+)$/.exec(text) ?? [];
      const location = { path, isExact: type === '=', service, annotations };
      if (type !== '' || path === '/' || asksForRegex(annotations)) return [location];
      return [
        { ...location, path: `${path}/` },
        { ...location, isExact: true },
      ];
    }),
  );
  return all.sort((a, b) => b.path.length - a.path.length);
}

function limitOf(zone: string, annotations: Annotations): string {
  const burst =
    Number(annotations['limit-rpm']) * Number(annotations['limit-burst-multiplier'] ?? 5);
  return `limit_req zone=${zone} burst=${burst} nodelay;`;
}

function authLocationsOf(annotations: Annotations, index: number): string {
  const { 'auth-url': url, 'auth-method': method, 'auth-signin': signIn = '' } = annotations;
  if (url === undefined) return '';
  const parameter = `${annotations['auth-signin-redirect-param'] ?? 'rd'}=`;
  const back = `${signIn.includes('?') ? '&' : '?'}${parameter}$scheme://$http_host$escaped_request_uri`;
  return `
    location = /_auth${index} {
      internal; proxy_pass_request_body off;
      ${when(method, `proxy_method ${method};`)}
      ${setHeaders({
        'Content-Length': '',
        'X-Forwarded-Proto': '',
        ...(method && { 'X-Original-URI': '$request_uri', 'X-Scheme': '$scheme' }),
        Host: new URL(url).hostname,
        'X-Original-URL': '$scheme://$http_host$request_uri',
        'X-Original-Method': '$request_method',
        'X-Sent-From': 'nginx-ingress-controller',
        'X-Auth-Request-Redirect': annotations['auth-request-redirect'] ?? '$request_uri',
        ...CONFIG_MAPS[annotations['auth-proxy-set-headers'] ?? ''],
      })}
      set $target "${url}"; proxy_pass $target;
    }
    ${when(signIn, `location @signin${index} { return 302 ${signIn}${when(!signIn.includes(parameter), back)}; }`)}`;
}

function accessOf(annotations: Annotations, index: number): string {
  const allowed = annotations['allowlist-source-range'] ?? annotations['whitelist-source-range'];
  const copy = (name: string) => {
    const variable = name.toLowerCase().replaceAll('-', '_');
    return `auth_request_set $${variable} $upstream_http_${variable}; proxy_set_header ${name} $${variable};`;
  };
  const signIn = `set_escape_uri $escaped_request_uri $request_uri; error_page 401 = @signin${index};`;
  const external = `auth_request /_auth${index};
    ${each(annotations['auth-response-headers'], copy)} ${when(annotations['auth-signin'], signIn)}`;
  const basic = `auth_basic "${annotations['auth-realm'] ?? ''}"; auth_basic_user_file users;
    proxy_set_header Authorization "";`;
  return `
    ${each(annotations['denylist-source-range'], (range) => `deny ${range};`)}
    ${each(allowed, (range) => `allow ${range};`)} ${when(allowed, 'deny all;')}
    ${when(annotations['auth-url'], external)}
    ${when(annotations['auth-type'], basic)}
    satisfy ${annotations['satisfy'] ?? 'all'};
    client_max_body_size ${annotations['proxy-body-size'] ?? '1m'};`;
}

function corsOf(annotations: Annotations): string {
  if (annotations['enable-cors'] !== 'true') return '';
  const patterns = itemsOf(annotations['cors-allow-origin'])
    .filter((origin) => origin === 'null' || origin.includes('://'))
    .map((origin) => origin.replaceAll('.', '\\.').replace('*', '[A-Za-z0-9\\-]+'));
  const values = {
    'Allow-Origin': patterns.length === 0 ? '*' : '$http_origin',
    'Allow-Credentials': when(annotations['cors-allow-credentials'] !== 'false', 'true'),
    'Allow-Methods': annotations['cors-allow-methods'],
    'Allow-Headers': annotations['cors-allow-headers'],
    'Expose-Headers': annotations['cors-expose-headers'],
    'Max-Age': annotations['cors-max-age'],
  };
  const headers = Object.entries(values)
    .map(([name, value]) => when(value, `more_set_headers 'Access-Control-${name}: ${value}';`))
    .join('\n');
  return `
    ${patterns.length === 0 ? 'set $cors true;' : `if ($http_origin ~* (${patterns.join('|')})$ ) { set $cors true; }`}
    if ($request_method = OPTIONS) { set $cors \${cors}options; }
    if ($cors = true) { ${headers} }
    if ($cors = trueoptions) { ${headers} return 204; }`;
}

function redirectsOf(annotations: Annotations, { hasTls }: Case): string {
  const { 'temporal-redirect': temporal, 'permanent-redirect': permanent } = annotations;
  const needsTls =
    annotations['force-ssl-redirect'] || (hasTls && annotations['ssl-redirect'] !== 'false');
  const uri = annotations['preserve-trailing-slash'] ? '$request_uri' : '$trimmed_uri';
  return `
    ${when(temporal, `return ${annotations['temporal-redirect-code'] ?? 302} ${temporal};`)}
    ${when(permanent, `return ${annotations['permanent-redirect-code'] ?? 301} ${permanent};`)}
    ${when(needsTls, `if ($scheme = http) { return 308 https://$host${uri}; }`)}`;
}

function forwardOf({ path, service, annotations }: Location): string {
  const { 'rewrite-target': target, 'x-forwarded-prefix': prefix } = annotations;
  const schemes: Annotations = { HTTPS: 'https', AUTO_HTTP: '$scheme' };
  const scheme = schemes[annotations['backend-protocol']?.toUpperCase() ?? ''] ?? 'http';
  const custom = Object.entries(CONFIG_MAPS[annotations['custom-headers'] ?? ''] ?? {});
  return `
    ${setHeaders({ Host: annotations['upstream-vhost'] ?? '$http_host', ...PROXY_HEADERS })}
    ${custom.map(([name, value]) => `more_set_headers "${name}: ${value}";`).join('\n')}
    ${when(target, `rewrite "(?i)${path}" ${target} break;`)}
    ${when(target && prefix, `proxy_set_header X-Forwarded-Prefix "${prefix}";`)}
    proxy_cookie_domain ${annotations['proxy-cookie-domain'] ?? 'off'};
    proxy_cookie_path ${annotations['proxy-cookie-path'] ?? 'off'};
    proxy_redirect ${annotations['proxy-redirect-from'] ?? 'off'} ${annotations['proxy-redirect-to'] ?? ''};
    proxy_pass ${scheme}://127.0.0.1:${PORTS[service]};`;
}
