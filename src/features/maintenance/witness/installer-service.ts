/** The root service that installs packages for a witness, whose orders it distrusts. See README.md. */

import { type FileHandle, stat } from 'node:fs/promises';
import type { BlobSource } from '../../../contracts/blobs.ts';
import { controlSocketPath, streamControl } from '../../../control/client.ts';
import { serveControl } from '../../../control/server.ts';
import { systemClock as clock } from '../../../lib/clock.ts';
import { SkeinError } from '../../../lib/errors.ts';
import { openEntry, pathOfOpened } from '../../../lib/linux/open-entry.ts';
import { createLogger, type Logger } from '../../../lib/logger.ts';
import { entropyRandom } from '../../../lib/random.ts';
import { expectValid } from '../../../lib/schema.ts';
import { INSTALLER, WITNESS_DATA_DIR, WITNESS_UNIT } from '../../../witness/service-paths.ts';
import { Installer } from '../node/upgrades/installer.ts';
import { type Machine, Refusal, THIS_MACHINE } from '../node/upgrades/machine.ts';
import { managerOf } from '../node/upgrades/package-managers.ts';
import type { InstallerOrder, InstallerReport } from '../protocol/installer.ts';
import { INSTALLER_ORDER } from '../protocol/installer.ts';
import { readTrustedKeys, TRUST_REMEDY } from './trusted-keys.ts';

type Components = { readonly log: Logger; readonly packagesOf: (source: string) => BlobSource };

/** The first descriptor that systemd passes: sd_listen_fds(3). */
const LISTEN_FD = 3;
/**
 * The service exits after this long without an order. A leader that is waiting for it sends an
 * order at least once a minute.
 */
const IDLE_MS = 300_000;
const ORDER_DEADLINE_MS = 15_000;
const OPEN_DEADLINE_MS = 60_000;
/**
 * The cap on the trial time, which is more than an Upgrade can ask for. It is capped because no
 * cluster of the witness can raise its feature level during a trial.
 */
const CONFIRM_SECONDS_MAX = 3600;

/** Serves the socket that systemd has passed, and ends the process when it is idle. */
export async function runInstallerService(): Promise<void> {
  if (process.env['LISTEN_PID'] !== String(process.pid))
    throw new SkeinError('config-invalid', `only ${INSTALLER}.socket starts this command`);
  const log = createLogger('info', { node: 'witness' }, { sync: true });
  const packagesOf = (source: string) => packagesThrough(WITNESS_DATA_DIR, source);
  const obey = witnessInstaller({ log, packagesOf }, THIS_MACHINE);
  const idle = setTimeout(() => process.exit(0), IDLE_MS);
  const onOrder = (body: unknown) => {
    idle.refresh();
    return obey(body);
  };
  await serveControl({ fd: LISTEN_FD }, { 'POST /orders': onOrder }, log);
}

/** Returns a function that executes an order, restricted to the machine's own keys and rules. */
export function witnessInstaller(
  components: Components,
  machine: Machine,
): (order: unknown) => Promise<InstallerReport> {
  const installer = new Installer(
    {
      ...components,
      clock,
      random: entropyRandom(),
      // A witness has no configuration file.
      checkConfigFile: async () => {},
      checkMachine,
      checkFacts: ({ version }) => refuseUnlessLater(machine, version),
    },
    `${machine.root}/var/lib/${INSTALLER}`,
    { ...machine, service: 'skein-witness' },
  );
  return async (body) => {
    const order = restricted(
      expectValid(INSTALLER_ORDER.body, body, 'the order'),
      await readTrustedKeys(machine.root, components.log),
    );
    const report = await installer.obey(order, AbortSignal.timeout(ORDER_DEADLINE_MS));
    const { preparation } = report;
    if (preparation?.phase !== 'Failed' || preparation.reason !== 'UntrustedSignature')
      return report;
    const message = `no key that its machine trusts has signed the package; ${TRUST_REMEDY}`;
    return { ...report, preparation: { ...preparation, message } };
  };
}

/** Copies field by field, so that neither a URL nor the sender's keys get through. */
function restricted(order: InstallerOrder, keys: readonly string[]): InstallerOrder {
  if (order.action === 'fetch')
    throw new SkeinError('not-admitted', 'a witness fetches nothing for others');
  if (order.action !== 'prepare' && order.action !== 'install') return order;
  const terms = { id: order.id, digest: order.digest, level: order.level, keys };
  if (order.action === 'prepare') return { action: 'prepare', ...terms, from: order.from };
  const confirmSeconds = Math.min(order.confirmSeconds, CONFIRM_SECONDS_MAX);
  return { action: 'install', ...terms, confirmSeconds };
}

async function checkMachine({ run }: Machine): Promise<void> {
  const show = async (property: string, unit: string) =>
    (await run('systemctl', 'show', '--value', `--property=${property}`, unit)).trim();
  if ((await show('MainPID', WITNESS_UNIT)) === '0') {
    const text = `it does not run as ${WITNESS_UNIT}; stop it and run "skein up --witness --service"`;
    throw new Refusal('NotAService', text);
  }
  if (
    (await show('MainPID', 'skein.service')) !== '0' ||
    (await show('UnitFileState', 'skein.service')) === 'enabled'
  ) {
    const text = 'its machine runs a node from the same package; upgrade the cluster of that node';
    throw new Refusal('NodeOnMachine', text);
  }
}

/**
 * Refuses a version that is not later than the running one. An old package still has a valid
 * signature, but may have security holes.
 */
async function refuseUnlessLater(machine: Machine, version: string): Promise<void> {
  await managerOf(machine)
    .requireLater(machine, version)
    .catch((cause: unknown) => {
      throw new Refusal(
        'Downgrade',
        `it takes only versions after ${machine.node.version} from a cluster`,
        cause,
      );
    });
}

/**
 * Fetches packages through the witness' control socket. Their size is not known in advance, and the
 * package store checks their digest.
 */
export function packagesThrough(dataDir: string, source: string): BlobSource {
  return {
    async open({ digest, offset }, signal) {
      const socket = await openSocket(dataDir);
      const chunks = await streamControl(pathOfOpened(socket), {
        method: 'POST',
        path: '/sites/package',
        body: { source, digest, offset },
        deadlineMs: OPEN_DEADLINE_MS,
        signal,
      }).finally(() => socket.close());
      return { sizeBytes: 0, chunks };
    },
  };
}

/**
 * Opens the witness' control socket without following a symlink. The witness owns the directory,
 * and could otherwise point the path at a socket that only root may use.
 */
async function openSocket(dataDir: string): Promise<FileHandle> {
  const path = controlSocketPath(dataDir);
  const { uid } = await stat(dataDir);
  const entry = await openEntry(path);
  const found = await entry.stat();
  if (found.isSocket() && found.uid === uid) return entry;
  await entry.close();
  throw new SkeinError('not-admitted', `${path} is no socket of the witness`);
}
