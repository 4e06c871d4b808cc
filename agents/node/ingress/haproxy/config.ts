/** The text of haproxy.cfg: numbers, addresses, digests and fixed words. */

import { availableParallelism } from 'node:os';
import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { ProxyState } from '../proxy-state.ts';
import { rulesConfig } from '../rules/index.ts';
import { NO_SESSION_CACHE, verifyingSocketsOf } from './client-trusts.ts';
import { listenerSections, section } from './frontends.ts';
import {
  ADMIN_SOCKET,
  JAIL,
  joinLines,
  ROUTES_MAP,
  SCRIPTS,
  TRIAL_LIST,
  WORKER_USER,
} from './names.ts';
import { type Slot, serverOf } from './slots.ts';

/** Holds the head of a request, and a command of the run-time interface. */
export const BUFFER_BYTES = 45_056;
/** The part of a buffer that is kept free for added headers. */
const REWRITE_BYTES = 8192;
/** Each thread has a Lua state and pools of its own. */
const THREADS_MAX = 8;
/** HAProxy derives `maxconn` from this or the process's limit: two descriptors a connection. */
const DESCRIPTORS_MAX = 65_536;

const RULES_CONFIG = rulesConfig({
  scriptDirectory: SCRIPTS.slice(0, -1),
  chroot: JAIL.slice(0, -1),
  rulesDirectory: '/rules',
  routesMap: ROUTES_MAP,
  relaySocket: '/relay.sock',
  user: WORKER_USER,
});

const GLOBAL = section('global', [
  `chroot ${JAIL}`,
  `user ${WORKER_USER}`,
  `group ${WORKER_USER}`,
  `stats socket unix@${ADMIN_SOCKET} mode 600 level admin`,
  'stats timeout 1m',
  `nbthread ${Math.min(availableParallelism(), THREADS_MAX)}`,
  `fd-hard-limit ${DESCRIPTORS_MAX}`,
  // A port that another program has must fail, not be shared.
  'noreuseport',
  'hard-stop-after 1h',
  'mworker-max-reloads 16',
  'max-spread-checks 1m',
  `tune.bufsize ${BUFFER_BYTES}`,
  `tune.maxrewrite ${REWRITE_BYTES}`,
  'tune.http.maxhdr 256',
  // Turn the cache of map lookups off: a cached result could outlive the version of the map that it
  // came from.
  'tune.pattern.cache-size 0',
  'ssl-load-extra-files none',
  'ssl-default-bind-options ssl-min-ver TLSv1.2',
  'ssl-default-bind-ciphers ECDHE+AESGCM:ECDHE+CHACHA20',
  ...RULES_CONFIG.global,
]);

const DEFAULTS = section('defaults', [
  'mode http',
  'timeout http-request 10s',
  'timeout http-keep-alive 75s',
  'timeout client 60s',
  'timeout client-fin 60s',
  'timeout connect 1s',
  'timeout check 1s',
  'timeout server 60s',
  'timeout tunnel 1h',
  'option redispatch 1',
  'option dontlognull',
  'option http-ignore-probes',
  // An old worker that closed idle connections would race with the clients' next requests.
  'option idle-close-on-response',
  'option clitcpka',
]);

const FIXED_SECTIONS = [
  section('frontend trial', [`bind unix@trial.sock mode 600 ssl crt-list ${TRIAL_LIST}`]),
  section('backend not-found', [
    'http-request return status 404 content-type text/plain string "404 Not Found\\n"',
  ]),
  joinLines(RULES_CONFIG.sections),
].join('');

/** The lines of every HTTP slot. */
export const HTTP_BACKEND_LINES = [
  // Keep-alive probes close the pooled connections to a dead host.
  'option srvtcpka',
  'srvtcpka-idle 2s',
  'srvtcpka-intvl 1s',
  'srvtcpka-cnt 5',
  'http-request disable-l7-retry unless { method GET HEAD OPTIONS PUT DELETE }',
  ...RULES_CONFIG.backend,
];

/** Everything but the slots. A change needs a reload. */
export function frameText(
  { addresses, listeners }: Pick<ProxyState, 'addresses' | 'listeners'>,
  hasAccessLog: boolean,
): string {
  const options = { addresses, hasAccessLog, script: RULES_CONFIG };
  const frontends = listeners
    .toSorted((a, b) => a.port - b.port)
    .map((listener) => listenerSections(listener, options));
  const verifies = listeners.some((listener) => verifyingSocketsOf(listener).length > 0);
  return [
    GLOBAL,
    verifies ? section('global', [NO_SESSION_CACHE]) : '',
    DEFAULTS,
    FIXED_SECTIONS,
    ...frontends,
  ].join('');
}

const slotSections = new WeakMap<Slot, string>();

/** The backends with their present servers, which a restarted HAProxy begins with. */
export function* slotsText(slots: readonly Slot[]): Steps<string> {
  const sections: string[] = [];
  for (const slot of slots) sections.push(slotSections.get(slot) ?? (yield* slotSection(slot)));
  return sections.join('');
}

function* slotSection(slot: Slot): Steps<string> {
  const lines = slot.profile.split('\n');
  if (lines.includes('mode http')) lines.push(...HTTP_BACKEND_LINES);
  for (const address of slot.addresses) {
    const { name, settings } = serverOf(slot, address);
    lines.push(`server ${name} ${settings}`);
    if (endsStep()) yield;
  }
  const text = section(`backend ${slot.name}`, lines);
  slotSections.set(slot, text);
  yield;
  return text;
}
