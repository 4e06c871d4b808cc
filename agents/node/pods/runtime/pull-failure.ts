/**
 * Reads the message of a pull that the runtime has failed, so that the rule for all outside servers
 * can tell an outage from a refusal. Docker's stores and versions word the same failure differently.
 * containerd words it like Docker's containerd store. Pure.
 */

import { http } from '../../../../src/lib/node-http.ts';
import { directMatcherOf, entriesOf } from '../../../../src/lib/outbound/no-proxy.ts';
import { OutboundError, verdictOf } from '../../../../src/lib/outbound/outbound-error.ts';
import {
  hostPortOf,
  type ProxySettings,
  parseProxy,
  proxyName,
} from '../../../../src/lib/outbound/proxy-settings.ts';
import { reasonIn } from '../../../../src/lib/outbound/server-reason.ts';
import { parseImageName } from '../../../../src/resources/core/pod/image-name.ts';
import { canProvoke, outcomeOfError } from '../images/attempts.ts';
import { isRegistryUnreachable } from '../images/unreachable.ts';
import type { PullOutcome } from '../ports.ts';

export type FailedPull = {
  readonly message: string;
  /** The runtime's name in messages. Default Docker. */
  readonly runtime?: string;
  /** The `host:port` of the proxy through which the runtime reaches the registry, if any. */
  readonly proxy: string | undefined;
  /** True if the registry has sent the manifest, and so has accepted the credentials. */
  readonly answered: boolean;
};

const MESSAGE_CHARACTERS_MAX = 600;

// Each pattern needs a space, which image names cannot contain, or the start of the message. So an
// image name that the message quotes does not match.

/** Comes first, because the registry's own words may repeat a user name that a pod has chosen. */
const UNAUTHORIZED = /(?:^|: )unauthorized(?:: |$)|: 401 |HTTP 401 |no basic auth credentials/;
/** The containerd store may quote nothing but the registry's own text. */
const RATE_LIMITED =
  /(?:^|\s)toomanyrequests(?::|$)|too many requests|(?:HTTP|:) 429\s|rate limit|(?:rate|quota) exceeded/i;
const UNAVAILABLE = /bad gateway|service unavailable|gateway time-?out/i;
const STATUS = /(?:HTTP|:) ([45]\d\d)(?:\s|$)/;
/** The codes of a registry's errors, as Docker prints them before the registry's text. */
const DENIED = /(?:^|: )(?:denied|unknown|(?:manifest|name) (?:unknown|invalid)): /;
const NO_PLATFORM = /no match(?:ing manifest| for platform)/;
/** The start of a web page, where Docker has expected a registry's JSON. */
const PAGE =
  /(?<=: "?)(?:\s|\\[nr])*<(?:!doctype|html|head|meta|title|body|\?xml[^>]*>\s*<!doctype)/i;
const PAGE_AS_MANIFEST = /unmarshalling content: invalid character '<'|media type text\/html/;
const PAGE_AS_IMAGE = /failed to unpack image .* media type text\/html/;
/** Of an answer to CONNECT, Go keeps only the reason phrase, which follows the request's URL. */
const TUNNEL = /(?:Get|Head|Post) "https:[^"]*": ([A-Z][A-Za-z -]*)$/;
/** A request has failed without an answer. The classic store begins each pull at `/v2/`. */
const NO_ANSWER = /failed to do request: |^Get "[^"]*\/v2\/": |(?:^|: )(?:x509|tls): /;
/** The containerd store has dropped the body of an answer, or its status. */
const INCOMPLETE =
  /^error from registry: |unexpected status .*: 4(?!01|29)\d\d |^failed to resolve .*: not found$/;

/** True if the message alone cannot tell a refusal from a proxy's page or an outage. */
export function isIncomplete(message: string): boolean {
  return INCOMPLETE.test(message);
}

/** True for a 5xx answer, unless the message shows that the token service has sent it. */
export function isServerError(message: string): boolean {
  return Number(STATUS.exec(message)?.[1]) >= 500 && !message.includes('failed to authorize: ');
}

/** True if the containerd store has given the image's name to a page that came as its manifest. */
export function hasNamedPage(message: string): boolean {
  return PAGE_AS_IMAGE.test(message);
}

/**
 * A message that is not understood counts as a refusal until the registry has sent the manifest.
 * Otherwise a refusal in unknown words would let a pod use an image without its credentials.
 */
export function outcomeOfFailedPull(pull: FailedPull): Exclude<PullOutcome, { kind: 'pulled' }> {
  const { proxy, answered, runtime = 'Docker' } = pull;
  const pageAt = pull.message.search(PAGE);
  const words = pageAt < 0 ? pull.message : pull.message.slice(0, pageAt);
  const page =
    pageAt < 0
      ? ''
      : `the web page "${reasonIn(pull.message.slice(pageAt).replace(/^[^<]*/, ''))}"`;
  const said = printable(words.replace(/invalid character '<'[^"]*"$/, '') + page);
  const message = said + viaProxy(runtime, proxy);
  const refused = { kind: 'refused', message: said } as const;
  if (UNAUTHORIZED.test(words) || NO_PLATFORM.test(words)) return refused;
  if (RATE_LIMITED.test(words))
    return { kind: 'unreachable', message, answered: true, limited: true };
  if (PAGE_AS_MANIFEST.test(words)) {
    const problem = `a web page came in place of the manifest: ${message}`;
    return { kind: 'unreachable', message: problem, answered: true, mayBeProvoked: true };
  }
  const isDenied = DENIED.test(words) && !/^unknown: failed to /.test(words);
  const ofProxy = isDenied || proxy === undefined ? undefined : errorOfProxy(said, proxy);
  if (ofProxy) return { ...outcomeOfError(ofProxy), message: `${runtime}: ${ofProxy.message}` };
  if (!isDenied && isRegistryUnreachable(words)) return { kind: 'unreachable', message, answered };
  const status = Number(STATUS.exec(words)?.[1] ?? (isDenied ? 403 : 0));
  if (status === 0 && !answered && !NO_ANSWER.test(words) && !UNAVAILABLE.test(words))
    return refused;
  const contentType = page && 'text/html';
  if (verdictOf({ status, proxy, contentType }) === 'refusal') {
    return page && status !== 401 ? { ...refused, isPage: true } : refused;
  }
  const mayBeProvoked = !answered && canProvoke(status) && !UNAVAILABLE.test(words);
  return { kind: 'unreachable', message, answered: true, ...(mayBeProvoked && { mayBeProvoked }) };
}

/** The `host:port` of the proxy that a runtime with these settings uses for an image's registry. */
export function proxyOfPull(
  name: string,
  { httpsProxy, noProxy }: Pick<ProxySettings, 'httpsProxy' | 'noProxy'> = {},
): string | undefined {
  try {
    const registry = hostPortOf(new URL(`https://${parseImageName(name)?.registry}`));
    if (!httpsProxy || directMatcherOf(entriesOf(noProxy))(registry)) return undefined;
    return proxyName(parseProxy(httpsProxy));
  } catch {
    // The runtime's own message tells of a setting or a port that is invalid.
    return undefined;
  }
}

/** The end of a message about a pull through the runtime's proxy; empty without a proxy. */
export function viaProxy(runtime: string, proxy: string | undefined): string {
  return proxy === undefined ? '' : ` (through ${runtime}'s proxy ${proxy})`;
}

/** The failure of the runtime's proxy, if the message shows one. */
function errorOfProxy(message: string, proxy: string): OutboundError | undefined {
  const server = /.*(?:Get|Head|Post) "https?:\/\/([^/"]*)/.exec(message)?.[1];
  const place = { hop: 'proxy', proxy, server } as const;
  const fault = /proxyconnect tcp: .*|socks connect .*/.exec(message)?.[0];
  if (fault) return new OutboundError({ ...place, kind: 'unreachable', detail: fault });
  const phrase = TUNNEL.exec(message)?.[1];
  if (phrase === undefined || phrase === 'EOF') return undefined;
  const code = Object.entries(http.STATUS_CODES).find(([, name]) => name === phrase)?.[0];
  const detail = code ? `${code} ${phrase}` : `"${phrase}"`;
  return new OutboundError({ ...place, kind: 'answered', status: Number(code ?? 0), detail });
}

/** One bounded line. The query of a URL is dropped: that of a blob's storage grants access. */
function printable(text: string): string {
  return text
    .slice(0, 8 * MESSAGE_CHARACTERS_MAX)
    .replace(/(https?:\/\/[^\s"?]*)\?[^\s"]*?(?=:?(?:[\s"]|$))/g, '$1')
    .replace(/[\p{C}\s]+/gu, ' ')
    .trim()
    .slice(0, MESSAGE_CHARACTERS_MAX);
}
