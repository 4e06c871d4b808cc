/** Writes a pod's /etc/hosts and /etc/resolv.conf into its directory and provides their mounts. */

import { chmod, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readTextFile } from '../../../../src/lib/decode-text.ts';
import type { Pod } from '../../../common/kinds.ts';
import { podSubject } from '../common/events.ts';
import type { AnyContainer } from '../common/pod-spec.ts';
import type { PodSettings } from '../common/settings.ts';
import type { PodServices } from '../deps.ts';
import type { RuntimeMount } from '../ports.ts';
import {
  CLUSTER_DOMAIN,
  hostNetworkHostsFile,
  hostsFile,
  resolvConf,
  wantsClusterDns,
} from './etc-files.ts';

/** Where systemd-resolved lists the servers behind its stub. */
const STUB_SERVERS_PATH = '/run/systemd/resolve/resolv.conf';
const RESOLVER_DOWN = {
  type: 'Warning',
  reason: 'ClusterDNSUnavailable',
  message:
    'The pod cannot resolve names until Unbound runs on its node; see `skein status` and /run/skein-daemons/dns/log there',
} as const;

/** Writes both files; dropped entries are reported in DNSConfigForming events. */
export async function writeEtcFiles(
  { settings, events }: Pick<PodServices, 'settings' | 'events'>,
  pod: Pod,
  ips: readonly string[],
): Promise<void> {
  const directory = etcDirectory(settings, pod.metadata.uid);
  await mkdir(directory, { recursive: true, mode: 0o755 });
  const hosts = pod.spec.hostNetwork
    ? hostNetworkHostsFile(pod, await textOf(settings.hostsPath))
    : hostsFile(pod, ips, settings.clusterDns?.domain ?? CLUSTER_DOMAIN);
  const missing = wantsClusterDns(pod) ? settings.clusterDns?.missing?.() : undefined;
  if (missing !== undefined) {
    const message = `The pod uses the host's name servers and cannot resolve Services: ${missing}`;
    events.record(podSubject(pod), { type: 'Warning', reason: 'MissingClusterDNS', message });
  }
  const clusterDns = missing === undefined ? settings.clusterDns : undefined;
  if (wantsClusterDns(pod)) {
    // Only warn if the resolver is down. The pod keeps the resolver's address, because a pod that
    // got the host's servers instead would have to be recreated later.
    void clusterDns?.isDown?.().then((isDown) => {
      if (isDown) events.record(podSubject(pod), RESOLVER_DOWN);
    });
  }
  const resolv = resolvConf(pod, await nodeResolvConf(settings), clusterDns);
  await writeReadable(join(directory, 'hosts'), hosts);
  await writeReadable(join(directory, 'resolv.conf'), resolv.text);
  for (const message of resolv.omissions) {
    events.record(podSubject(pod), { type: 'Warning', reason: 'DNSConfigForming', message });
  }
}

/** Mounts of the managed files, except where the container mounts its own over them. */
export function etcMounts(settings: PodSettings, pod: Pod, spec: AnyContainer): RuntimeMount[] {
  const own = new Set((spec.volumeMounts ?? []).map(({ mountPath }) => mountPath));
  const readOnly = spec.securityContext?.readOnlyRootFilesystem ?? false;
  const directory = etcDirectory(settings, pod.metadata.uid);
  const files = [
    { hostPath: join(directory, 'resolv.conf'), containerPath: '/etc/resolv.conf', readOnly },
    { hostPath: join(directory, 'hosts'), containerPath: '/etc/hosts', readOnly },
  ];
  return files.filter(({ containerPath }) => !own.has(containerPath));
}

/** The node's file that the containers of the pod with that uid see as /etc/resolv.conf. */
export function podResolvConfPath(root: string, uid: string): string {
  return join(etcDirectory({ root }, uid), 'resolv.conf');
}

/** Mode 0644 regardless of the umask: containers run as any user. */
async function writeReadable(path: string, text: string): Promise<void> {
  await writeFile(path, text, { mode: 0o644 });
  await chmod(path, 0o644);
}

function etcDirectory({ root }: Pick<PodSettings, 'root'>, uid = ''): string {
  return join(root, 'pods', uid, 'etc');
}

/** A pod cannot reach systemd-resolved's loopback stub, so its upstream servers are used. */
async function nodeResolvConf({ resolvConfPath }: PodSettings): Promise<string> {
  const text = await textOf(resolvConfPath);
  if (!/^nameserver\s+127\.0\.0\.53\s*$/m.test(text)) return text;
  return (await textOf(STUB_SERVERS_PATH)) || text;
}

function textOf(path: string): Promise<string> {
  return readTextFile(path).catch(() => '');
}
