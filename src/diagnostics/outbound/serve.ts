/** A node's answers about its own proxy. The code of the probe loads at the first probe. */

import type { Inbox } from '../../actors/messages/inbox.ts';
import { proxySettings } from '../../lib/outbound/routes.ts';
import { PROBE_PROXIES, type ProxyAnswer } from './protocol.ts';

/** Starts answering. */
export function serveProxyProbes(inbox: Inbox): void {
  /** Questions that arrive during a probe share it. */
  let running: Promise<ProxyAnswer> | undefined;
  inbox.serve(PROBE_PROXIES, () => {
    if (!hasProxy()) return { working: [], failures: [] };
    running ??= import('./probe.ts')
      .then(({ probeProxies }) => probeProxies(proxySettings()))
      .finally(() => {
        running = undefined;
      });
    return running;
  });
}

/** True if this node has a proxy. */
export function hasProxy(): boolean {
  const { httpProxy, httpsProxy } = proxySettings();
  return Boolean(httpProxy || httpsProxy);
}
