/** Starts, stops and readdresses one host of a lab that exists. */

import { signalProcess, waitGone } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { bootHost, ensureSkein, setProgram } from './boot.ts';
import { proxiesInLab } from './host-proxy.ts';
import { endOf } from './launch.ts';
import { restoreFaults } from './link-faults.ts';
import type { NatSite } from './nat-plan.ts';
import { changeAddress, changeRouter, ensureHostLink, ensureSwitch } from './network.ts';
import { checkNewAddress, type HostPlan, hostOf, lastByte, type NatKind } from './plan.ts';
import { type LabSession, onLab, type Report } from './session.ts';
import { planOf } from './state.ts';
import { ensureWitness } from './witness.ts';

export type LabStartOptions = {
  readonly name: string;
  readonly host: string;
  /** Further flags for this start of `skein up`. */
  readonly flags?: readonly string[];
  /** Absolute path of the host's `skein` program from now on. Default: as before. */
  readonly program?: string | undefined;
  /** Receives warnings. Default: they are dropped. */
  readonly report?: Report;
};

/** A node gives up its own stop after 30 s. */
const STOP_DEADLINE_MS = 35_000;

/** Starts the parts of a host that do not run. */
export async function labStart(options: LabStartOptions): Promise<void> {
  const { name, host: hostName, flags, program, report = () => {} } = options;
  await onLab(name, async (lab) => {
    const host = hostOf(lab.plan, hostName);
    await connectAndBoot(lab, host);
    await setProgram(lab, [host], program);
    const { variables, unreachable } = await proxiesInLab(await lab.initOf(host));
    for (const variable of unreachable) {
      report(`warning: ${host.name} does not get ${variable}, because it cannot reach that proxy`);
    }
    await (host.isWitness ? ensureWitness : ensureSkein)(lab, host, { flags, variables });
  });
}

/** As `labStart`, but leaves out Skein. */
export function labBoot(name: string, hostName: string): Promise<void> {
  return onLab(name, (lab) => connectAndBoot(lab, hostOf(lab.plan, hostName)));
}

/** Connects a host to the lab's network, and starts it and its container runtime. */
export async function connectAndBoot(lab: LabSession, host: HostPlan): Promise<void> {
  await ensureSwitch(lab.plan);
  await ensureHostLink(lab.plan, host);
  await restoreFaults(lab);
  await bootHost(lab, host);
}

/**
 * Stops the Skein process of a host with SIGTERM: it transfers leadership and leaves containers
 * running.
 */
export async function labStop(name: string, hostName: string): Promise<void> {
  await onLab(name, async (lab) => {
    const host = hostOf(lab.plan, hostName);
    const { skein } = lab.processesOf(host);
    await signalProcess(skein, 'SIGTERM');
    if (await waitGone(skein, STOP_DEADLINE_MS)) return;
    throw new SkeinError(
      'deadline-exceeded',
      `skein on ${hostName} did not end within ${STOP_DEADLINE_MS / 1000} s of SIGTERM${await endOf(`${host.dir}/skein.log`)}`,
    );
  });
}

/**
 * Changes a host's address, like a new DHCP lease. Its Skein process must be restarted to use it.
 * Behind NAT the router's outer address changes, which the host is not told.
 */
export async function labReaddress(name: string, hostName: string, address: string): Promise<void> {
  await onLab(name, async (lab) => {
    const host = hostOf(lab.plan, hostName);
    checkNewAddress(lab.plan, host, address);
    if (host.nat?.router.kind === 'one-to-one') {
      throw new SkeinError(
        'config-invalid',
        `${host.name} is behind 1:1 NAT, whose address is fixed`,
      );
    }
    if (host.nat) return changeNat(lab, host, { outerByte: lastByte(address) });
    const addresses = { ...lab.state.addresses, [host.name]: address };
    const moved = hostOf(planOf(name, { ...lab.state, addresses }), hostName);
    if (moved.address !== host.address) await changeAddress(lab.plan, moved);
    await lab.save({ addresses });
  });
}

/** Replaces a host's NAT router by one of another kind, without the mappings of the old one. */
export async function labNatKind(
  name: string,
  hostName: string,
  kind: Exclude<NatKind, 'one-to-one'>,
): Promise<void> {
  await onLab(name, (lab) => changeNat(lab, hostOf(lab.plan, hostName), { kind }));
}

async function changeNat(lab: LabSession, host: HostPlan, change: Partial<NatSite>): Promise<void> {
  const nats = (lab.state.nats ?? []).map((site) =>
    site.hosts.includes(host.name) ? { ...site, ...change } : site,
  );
  await lab.save({ nats });
  const { nat } = hostOf(lab.plan, host.name);
  if (!nat) throw new SkeinError('config-invalid', `${host.name} is not behind NAT`);
  await changeRouter(lab.plan, nat.router);
}
