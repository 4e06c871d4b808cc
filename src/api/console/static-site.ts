/** Serves /ui/: the console's page and assets, which hold nothing of the cluster and need no login. */

import { createHash } from 'node:crypto';
import type { OutgoingHttpHeaders } from 'node:http';
import { extname } from 'node:path';
import type { ConsoleServer, ConsoleSettings } from '../../contracts/console-session.ts';
import type { Exchange } from '../http/exchange.ts';
import { wrongMethod } from '../status.ts';
import { type BuiltFiles, findBuiltFiles } from './built-files.ts';
import type { ConsoleComponents } from './types.ts';

type Asked = Pick<Exchange, 'request' | 'response' | 'path'>;

const PREFIX = '/ui/';
/**
 * Maximum of API servers that the page may connect to. Each one makes its Content-Security-Policy
 * longer.
 */
const SERVERS_MAX = 24;
const TYPES: Readonly<Record<string, string>> = {
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.txt': 'text/plain; charset=utf-8',
};
/** Content encodings, in order of preference. */
const ENCODINGS = [
  { name: 'br', suffix: '.br', pattern: /\bbr\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/ },
  { name: 'gzip', suffix: '.gz', pattern: /\bgzip\b(?!\s*;\s*q=0(\.0*)?\s*(,|$))/ },
] as const;
const COMMON_HEADERS = {
  'x-content-type-options': 'nosniff',
  'referrer-policy': 'no-referrer',
  'cross-origin-resource-policy': 'same-origin',
} as const;

/** The files of one server. */
export class StaticSite {
  readonly #components: Pick<ConsoleComponents, 'servers' | 'openId'>;
  #files: Promise<BuiltFiles> | undefined;

  constructor(components: Pick<ConsoleComponents, 'servers' | 'openId'>) {
    this.#components = components;
  }

  /** Answers a request for /ui or below. Rejects if the files cannot be found. */
  async serve(asked: Asked): Promise<void> {
    const { request, response, path } = asked;
    if (request.method !== 'GET' && request.method !== 'HEAD') throw wrongMethod();
    if (!path.startsWith(PREFIX)) return void response.writeHead(308, { location: PREFIX }).end();
    this.#files ??= findBuiltFiles().catch((error: unknown) => {
      this.#files = undefined;
      throw error;
    });
    const files = await this.#files;
    const name = path.slice(PREFIX.length);
    const type = TYPES[extname(name)];
    if (type !== undefined && files.names.has(name)) return sendFile(asked, files, name);
    if (!name.startsWith('assets/')) return this.#sendPage(asked, files);
    response.writeHead(404, { ...COMMON_HEADERS, 'content-type': TYPES['.txt'] });
    response.end('This release of the console has no such file. Reload the page.\n');
  }

  async #sendPage({ request, response }: Asked, files: BuiltFiles): Promise<void> {
    const servers = this.#components.servers().slice(0, SERVERS_MAX);
    const settings = { servers, hasOpenId: this.#components.openId !== undefined };
    const page = withSettings(String(await files.read('index.html')), settings);
    const policy = contentPolicy(servers);
    const etag = `"${createHash('sha256').update(page).update(policy).digest('base64url')}"`;
    const headers = {
      ...COMMON_HEADERS,
      etag,
      'cache-control': 'no-cache',
      'content-type': 'text/html; charset=utf-8',
      'content-security-policy': policy,
    };
    if (request.headers['if-none-match'] === etag) response.writeHead(304, headers).end();
    else response.writeHead(200, { ...headers, 'content-length': page.length }).end(page);
  }
}

function withSettings(page: string, settings: ConsoleSettings): Buffer {
  const tag = `<meta name="skein" content="${encodeURIComponent(JSON.stringify(settings))}">`;
  return Buffer.from(page.replace('</head>', `${tag}\n</head>`));
}

async function sendFile({ request, response }: Asked, files: BuiltFiles, name: string) {
  const accepted = request.headers['accept-encoding'] ?? '';
  const encoding = ENCODINGS.find(
    ({ pattern, suffix }) => files.names.has(name + suffix) && pattern.test(accepted),
  );
  const stored = name + (encoding?.suffix ?? '');
  const isHashed = name.startsWith('assets/');
  const headers: OutgoingHttpHeaders = {
    ...COMMON_HEADERS,
    'content-type': TYPES[extname(name)],
    'cache-control': isHashed ? 'public, max-age=31536000, immutable' : 'no-cache',
    vary: 'Accept-Encoding',
    ...(isHashed && { etag: `"${stored}"` }),
    ...(encoding && { 'content-encoding': encoding.name }),
  };
  if (isHashed && request.headers['if-none-match'] === headers.etag) {
    return void response.writeHead(304, headers).end();
  }
  const content = await files.read(stored);
  response.writeHead(200, { ...headers, 'content-length': content.length }).end(content);
}

/**
 * xterm.js injects style elements and attributes and takes no nonce, so inline styles are allowed.
 * They can load nothing from elsewhere, and Trusted Types keep text from becoming markup.
 */
function contentPolicy(servers: readonly ConsoleServer[]): string {
  // A Content-Security-Policy cannot name an IPv6 address, so use a wildcard for such a host.
  const hosts = new Set(servers.map(({ origin }) => new URL(origin).host.replace(/^\[.*\]/, '*')));
  const others = [...hosts].map((host) => ` https://${host} wss://${host}`).join('');
  return [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self' 'unsafe-inline'",
    "img-src 'self' data:",
    `connect-src 'self'${others}`,
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; ');
}
