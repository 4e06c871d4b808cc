/** This machine's kernel, as the proxy uses it. */

import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { networkInterfaces, release } from 'node:os';
import type { Clock } from '../../../src/lib/clock.ts';
import { joinHostPort } from '../../../src/lib/ip.ts';
import { kernelAnswers } from '../../../src/lib/kernel-answers.ts';
import { tickle } from '../../../src/lib/linux/tcp-tickle.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import { deleteStaleTcp, type Flow, type FlowEnd, kernelConntrack } from '../common/conntrack.ts';
import { readFirewalls } from '../common/firewall/read.ts';
import { startGuardShell } from '../common/guard-shell.ts';
import { openNftables } from '../common/nftables/libnftables.ts';
import { tableId } from '../common/nftables/table.ts';
import { OWN_API_TABLE } from './api-route.ts';
import { legacyFirewall } from './legacy-firewall.ts';
import type { ApiGuard, ProxyKernel } from './ports.ts';

const ROUTE_LOCALNET = '/proc/sys/net/ipv4/conf/all/route_localnet';
const CLOSE_WAIT = '/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_close_wait';
/** As in kube-proxy. */
const CLOSE_WAIT_SECONDS = 3600;
/** The table goes first, so that the clients that are reset reach another replica. */
const GUARD_SCRIPT = `while read -r -t 4 _; do :; done
nft delete table $1
ss --kill --tcp --numeric src "$2"`;

/** Throws prerequisite-missing without libnftables. */
export function openProxyKernel({
  log,
  clock,
}: {
  readonly log: Logger;
  readonly clock: Clock;
}): ProxyKernel {
  const nftables = openNftables();
  return {
    nftables,
    flows: kernelConntrack(log.child({ agent: 'proxy' }), clock),
    legacy: legacyFirewall,
    firewalls: (family) => readFirewalls(nftables, family),
    localAddresses,
    hasSctp: kernelHasSctp,
    routeLocalhost: () => routeLocalhost(true),
    keepHalfClosed,
    resetConnections: (isStale) => resetConnections(isStale, clock),
    answers: kernelAnswers,
    guardApi,
  };
}

/**
 * Without its conntrack entry, a client's answer to the tickle passes the NAT rules again. So the
 * answer reaches a current backend, which knows no such connection and resets it, or else a rule
 * that refuses it.
 */
async function resetConnections(isStale: (flow: Flow) => boolean, clock: Clock): Promise<number> {
  const flows = await deleteStaleTcp(isStale, clock);
  await tickle(
    flows.map(({ from, to }) => ({ client: from, server: to })),
    clock,
  );
  return flows.length;
}

function guardApi({ ip, port }: FlowEnd): ApiGuard {
  const shell = startGuardShell(GUARD_SCRIPT, [tableId(OWN_API_TABLE), joinHostPort(ip, port)]);
  return { beat: () => shell.stdin.write('\n'), dismiss: shell.kill, ended: shell.ended };
}

/**
 * Sets route_localnet, which host ports at 127.0.0.1 need. Enable it only while the chain
 * `localhost_guard` is in place. Rejects if /proc/sys is read-only.
 */
export async function routeLocalhost(allowed: boolean): Promise<void> {
  await writeFile(ROUTE_LOCALNET, allowed ? '1' : '0');
}

/** The sysctl that `keepHalfClosed` would raise, with its value; empty if it is high enough. */
export async function pendingCloseWait(): Promise<Record<string, string>> {
  const seconds = (await readFile(CLOSE_WAIT, 'utf8').catch(() => '')).trim();
  return seconds !== '' && Number(seconds) < CLOSE_WAIT_SECONDS ? { [CLOSE_WAIT]: seconds } : {};
}

/**
 * By default conntrack forgets a half-closed connection after 60 idle seconds. A reply that takes
 * longer would then miss its NAT, and the client would never get it.
 */
async function keepHalfClosed(): Promise<void> {
  if (CLOSE_WAIT in (await pendingCloseWait()))
    await writeFile(CLOSE_WAIT, `${CLOSE_WAIT_SECONDS}`);
}

/**
 * True if SCTP is built in, loaded or installed as a module. Opening a socket to find out would load
 * the module, which breaks SCTP stacks in user space.
 */
function kernelHasSctp(): boolean {
  return existsSync('/proc/net/sctp') || existsSync(`/lib/modules/${release()}/kernel/net/sctp`);
}

function localAddresses(): ReadonlySet<string> {
  const interfaces = Object.values(networkInterfaces());
  return new Set(interfaces.flatMap((all = []) => all.map(({ address }) => address)));
}
