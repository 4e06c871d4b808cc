/**
 * Connects to a pod's port. Port-forward dials localhost inside the pod's network namespace, where
 * debuggers and databases listen. The API's proxy dials the pod IP, like any other client.
 */

import type { ByteDuplex, PortTarget } from '../../../../src/contracts/container-streams.ts';
import { messageOf, SkeinError } from '../../../../src/lib/errors.ts';
import type { ContainerRuntime, Dialer } from '../ports.ts';
import type { PodDescription } from '../state/protocol.ts';

export type ForwardDeps = {
  readonly runtime: Pick<ContainerRuntime, 'inspect'>;
  readonly dialer: Dialer;
};

const LOOPBACK = ['127.0.0.1', '::1'] as const;
const HOST = 'host';

/**
 * Opens the connection. Rejects with runtime-failed or network-failed, with upstream's messages.
 */
export async function forwardPort(
  deps: ForwardDeps,
  pod: PodDescription,
  { target, port }: { readonly target: PortTarget; readonly port: number },
  signal: AbortSignal,
): Promise<ByteDuplex> {
  const [ip] = pod.podIPs;
  const { hostNetwork = false } = pod.pod.spec;
  const { at = hostNetwork ? 'localhost' : 'address' } = target;
  if (ip === undefined) throw failed(`pod ${target.pod} has no address yet`);
  if (at === 'address') return deps.dialer.connect(ip, port, signal);
  const namespace = hostNetwork ? HOST : await namespaceOf(deps, pod, signal);
  const failures: string[] = [];
  for (const host of LOOPBACK) {
    try {
      return namespace === HOST
        ? await deps.dialer.connect(host, port, signal)
        : await deps.dialer.connectInside(namespace, { host, port }, signal);
    } catch (error) {
      if (signal.aborted) throw error;
      failures.push(
        messageOf(error).replace('dial tcp', host === '::1' ? 'dial tcp6' : 'dial tcp4'),
      );
    }
  }
  // Unlike upstream, also reach programs that listen only on the pod IP.
  if (!hostNetwork) {
    const outside = await deps.dialer.connect(ip, port, signal).catch(() => undefined);
    if (outside !== undefined) return outside;
  }
  const [four, six] = failures;
  throw failed(
    `failed to execute portforward in network namespace "${namespace}": failed to connect to localhost:${port} inside namespace "${pod.sandboxId ?? ''}", IPv4: ${four} IPv6 ${six}`,
  );
}

async function namespaceOf(
  { runtime }: ForwardDeps,
  { pod, sandboxId = '' }: PodDescription,
  signal: AbortSignal,
): Promise<string> {
  const sandbox = sandboxId === '' ? undefined : await runtime.inspect(sandboxId, signal);
  if (sandbox?.state === 'running' && sandbox.pid > 0) return `/proc/${sandbox.pid}/ns/net`;
  throw failed(`unable to do port forwarding: pod ${pod.metadata.name} is not running`);
}

const failed = (message: string): SkeinError => new SkeinError('runtime-failed', message);
