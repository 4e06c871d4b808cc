/** Reports where SELinux or AppArmor confines the node or its programs. The evaluation is pure. */

import { readFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { maybeFindProgram } from '../../lib/linux/find-program.ts';
import { installCommand } from '../../lib/linux/packages.ts';
import { nodeProcess } from '../node-process.ts';
import { type Finding, failure, isRoot, notTried, orElse, warning } from './finding.ts';

export type SecurityFacts = {
  /** Undefined if SELinux is off. `context` is the security context of the running node. */
  readonly seLinux?: { readonly isEnforcing: boolean; readonly context: string | undefined };
  /**
   * Undefined if AppArmor is off. `profiles` is the kernel's list of loaded profiles, or undefined
   * if that list cannot be read.
   */
  readonly appArmor?: { readonly hasParser: boolean; readonly profiles: string | undefined };
};

/**
 * For each program, the feature that its stock AppArmor profile breaks by denying access to the
 * node's files. The profiles of `wg` and `unbound` allow what a node does, so they are not listed.
 */
const CONFINED: Readonly<Record<string, string>> = {
  busybox: "the node's daemons",
  haproxy: 'Ingresses and Gateways',
  keepalived: 'address pools and --api-address',
  'qemu-storage-daemon': 'replicated volumes',
  socat: 'replicated volumes',
  unshare: 'replicated volumes, backups, charts and git',
};

/**
 * SELinux domains from which HAProxy, Unbound and keepalived start without a transition to their
 * own, confined domains.
 */
const UNCONFINED = ['unconfined_service_t', 'unconfined_t'];

/** Reads the state of SELinux and AppArmor, and evaluates it. Changes nothing. */
export async function checkSecurity(dataDir: string): Promise<Finding[]> {
  const read = (path: string) => readFile(path, 'utf8').catch(() => undefined);
  const enforce = await read('/sys/fs/selinux/enforce');
  const pid = enforce && (await nodeProcess(dataDir).catch(() => undefined));
  const hasAppArmor = (await read('/sys/module/apparmor/parameters/enabled'))?.trim() === 'Y';
  const profiles = await read('/sys/kernel/security/apparmor/profiles');
  const findings = evaluateSecurity({
    ...(enforce && {
      seLinux: {
        isEnforcing: enforce.trim() === '1',
        context: pid ? await read(`/proc/${pid}/attr/current`) : undefined,
      },
    }),
    ...(hasAppArmor && {
      appArmor: { hasParser: maybeFindProgram('apparmor_parser') !== undefined, profiles },
    }),
  });
  return hasAppArmor && !isRoot() ? [...findings, notTried("AppArmor's profiles")] : findings;
}

export function evaluateSecurity({ seLinux, appArmor }: SecurityFacts): Finding[] {
  const domain = seLinux?.context?.split(':')[2];
  const enforced = [...(appArmor?.profiles ?? '').matchAll(/^(.+) \((?:enforce|kill)\)$/gm)];
  const mode = seLinux?.isEnforcing ? 'enforcing' : 'permissive';
  return orElse(
    [
      seLinux?.isEnforcing === true &&
        domain !== undefined &&
        !UNCONFINED.includes(domain) &&
        warning(
          `SELinux runs the node in the domain ${domain}, from which HAProxy, Unbound and keepalived may enter domains that cannot read its files`,
          "give Skein's files their default labels with restorecon -R, and restart the node; ausearch -m avc shows what is denied",
        ),
      appArmor?.hasParser === false &&
        failure(
          'AppArmor is on, and without apparmor_parser the runtime starts no container',
          installCommand(['apparmor']),
        ),
      ...enforced.flatMap(([, profile = '']) => {
        const program = basename(profile);
        if (!Object.hasOwn(CONFINED, program)) return [];
        return warning(
          `AppArmor enforces the profile ${profile}, which may break ${CONFINED[program]}`,
          `if journalctl -k shows denials of it: aa-disable ${program}`,
        );
      }),
    ],
    `SELinux is ${seLinux ? mode : 'off'}, and AppArmor is ${appArmor ? 'on' : 'off'}`,
  );
}
