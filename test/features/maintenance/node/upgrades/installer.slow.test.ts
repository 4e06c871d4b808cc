import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { Readable } from 'node:stream';
import t, { type Test } from 'tap';
import { Installer } from '../../../../../src/features/maintenance/node/upgrades/installer.ts';
import type { Machine } from '../../../../../src/features/maintenance/node/upgrades/machine.ts';
import type { InstallerOrder } from '../../../../../src/features/maintenance/protocol/installer.ts';
import { INSTALLER_ORDER } from '../../../../../src/features/maintenance/protocol/installer.ts';
import { witnessInstaller } from '../../../../../src/features/maintenance/witness/installer-service.ts';
import { trustKey } from '../../../../../src/features/maintenance/witness/trusted-keys.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';
import { expectValid } from '../../../../../src/lib/schema.ts';
import { checkConfigFile } from '../../../../../src/settings/find-config-file.ts';
import { testdir } from '../../../../support/testdir.ts';
import { until } from '../../../../support/until.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import {
  BOOT,
  ENVIRONMENT,
  SmallMachine,
  smallPackage,
  soundAt,
  TRUSTED_KEY,
} from './small-machine.ts';

const CONFIG_FILE = `${testdir(t, { 'config.yaml': '' })}/config.yaml`;
process.env['SKEIN_CONFIG'] = CONFIG_FILE;
t.teardown(() => void delete process.env['SKEIN_CONFIG']);

t.setTimeout(0);
const test = (name: string, body: (t: Test, machine: SmallMachine) => Promise<void>) =>
  t.test(`installer: ${name}`, { timeout: 0 }, (t) =>
    SmallMachine.fresh(400, (machine) => body(t, machine)),
  );

/** One run of a node's process. */
const parseOrder = (value: unknown) => expectValid(INSTALLER_ORDER.body, value, 'the order');
const parseReport = (value: unknown) => expectValid(INSTALLER_ORDER.answer, value, 'the report');

function startNode(machine: SmallMachine, node: Partial<Machine['node']> = {}) {
  const clock = new VirtualClock();
  const seen = machine.seenBy('1');
  const installer: Installer = new Installer(
    {
      clock,
      random: seededRandom(1),
      log: silentLogger,
      checkConfigFile,
      packagesOf: () => installer.packages,
    },
    machine.root + machine.dataDir,
    { ...seen, node: { ...seen.node, ...node } },
  );
  const send = async (order: InstallerOrder) =>
    parseReport(await installer.obey(parseOrder(order), new AbortController().signal));
  const settle = async (order: InstallerOrder) => {
    await until(async () => (await send(order)).preparation?.phase !== 'Working');
    return send(order);
  };
  const upload = async (bytes: Buffer) => {
    const digest = await installer.packages.add(Readable.from([bytes]));
    return {
      action: 'install' as const,
      id: 'a',
      digest,
      keys: [TRUSTED_KEY],
      level: 3,
      from: [],
      confirmSeconds: 9,
    };
  };
  return { clock, send, settle, upload };
}

await test('it prepares, installs once, confirms, undoes and releases', async (t, machine) => {
  const [old, next] = [startNode(machine), startNode(machine, { version: '2' })];
  // The guard ends in its trial until there is a confirmation.
  const install = await old.upload(
    await smallPackage('2', { trial: '[ -e confirm ] || kill $PPID' }),
  );
  const release = { action: 'release', id: 'a', digests: [install.digest] } as const;
  const { preparation } = await old.settle({ ...install, action: 'prepare' });
  t.has(preparation, { phase: 'Ready', facts: { version: '2', levels: { min: 2, max: 4 } } });
  t.has((await old.settle(install)).installation, { phase: 'Installing', fromVersion: '1' });
  t.has((await old.settle({ ...install, id: 'b' })).preparation, {
    reason: 'InstallationUnderWay',
  });
  await t.rejects(machine.shell(BOOT));
  await old.send({ action: 'confirm', id: 'a' });
  await next.send({ action: 'confirm', id: 'b' });
  await t.rejects(machine.shell(BOOT), 'neither the old process nor another attempt confirms');
  t.has(await next.send(release), { installation: { phase: 'Trial' }, packages: [install.digest] });
  await next.send({ action: 'confirm', id: 'a' });
  await machine.shell(BOOT);
  t.has((await next.send(install)).installation, { phase: 'Confirmed', canUndo: true });
  t.equal(await machine.look(), soundAt('2'));
  t.has((await next.send({ action: 'undo', id: 'a' })).installation, { phase: 'RollingBack' });
  await machine.shell(BOOT);
  t.equal(await machine.look(), soundAt('1'));
  t.strictSame((await old.send(release)).packages, []);
  t.has((await startNode(machine).settle(install)).installation, { phase: 'RolledBack' });
});

await test('a release ends the way back', async (t, machine) => {
  const [old, next] = [startNode(machine), startNode(machine, { version: '2' })];
  await old.settle(await old.upload(await smallPackage('2', { trial: 'touch confirm' })));
  await machine.shell(BOOT);
  await next.send({ action: 'release', id: 'a', digests: [] });
  await t.rejects(next.send({ action: 'undo', id: 'a' }), /no way back to 1/);
  t.equal(
    await machine.shell('find /etc/systemd -name "skein*"; find /var/lib/skein-upgrade -size +20k'),
    '',
  );
});

await test('it refuses what does not fit, and changes nothing', async (t, machine) => {
  const refusal = async (bytes: Buffer, facts = {}, terms = {}): Promise<string> => {
    const node = startNode(machine, facts);
    const { preparation } = await node.settle({ ...(await node.upload(bytes)), ...terms });
    return preparation?.phase === 'Failed' ? `${preparation.reason}: ${preparation.message}` : '';
  };
  for (const [fields, expected] of [
    [{ Package: 'other' }, /^WrongPackage.*other/],
    [{ Architecture: 's390x' }, /^WrongArchitecture/],
    [{ 'Skein-Feature-Levels': 'none' }, /^WrongPackage.*too old/],
    [{ 'Skein-Feature-Levels': '1-2' }, /^FeatureLevelUnsupported.*later/],
    [{ 'Skein-Feature-Levels': '4-5' }, /^FeatureLevelUnsupported.*earlier/],
    [{ Depends: 'awk, haproxy' }, /^DependenciesMissing.*skein : Depends: haproxy/],
    [{ 'Pre-Depends': 'libc6 (>= 99)' }, /^DependenciesMissing.*libc6/],
    [{ Breaks: 'dbus' }, /^DependenciesMissing.*dbus/],
    [{ 'Installed-Size': '200000' }, /^DiskSpaceLow/],
  ] as const) {
    t.match(await refusal(await smallPackage('2', { fields })), expected);
  }
  const good = await smallPackage('2');
  t.match(await refusal(Buffer.from('no package')), /^UntrustedSignature/);
  t.match(await refusal(good, {}, { keys: [] }), /^UntrustedSignature/);
  t.match(await refusal(good, { directory: '/opt/skein' }), /^NotPackaged/);
  t.match(await refusal(good, { pid: 7 }), /^NotAService/);
  t.match(await refusal(good, { version: '0' }), /^PackageStateUnclean.*restart/);
  for (const text of ['ofTheNextRelease: true', 'logLevel: loud']) {
    await writeFile(CONFIG_FILE, text);
    t.match(await refusal(good), /^SettingsInvalid.*config.yaml/);
  }
  await writeFile(CONFIG_FILE, 'logLevel: debug');
  t.equal(await machine.look(), soundAt('1'));
  await machine.shell('dpkg --unpack /run/1.deb');
  t.match(await refusal(good), /^PackageStateUnclean.*unpacked/);
  await machine.shell('echo skein hold | dpkg --set-selections');
  t.match(await refusal(good), /^PackageStateUnclean.*unhold/);
  await machine.shell('rmdir /run/systemd/system');
  t.match(await refusal(good), /^NotAService/);
  await machine.shell('[ ! -e /var/lib/skein-upgrade ]');
});

await test('it needs room for the new files and the way back together', async (t, machine) => {
  const prepare = async (sizeKib: string) => {
    const node = startNode(machine);
    const fields = { 'Installed-Size': sizeKib, 'Skein-Feature-Levels': '3-3' };
    const order = await node.upload(await smallPackage('2', { fields }));
    return (await node.settle({ ...order, action: 'prepare' })).preparation;
  };
  // The disk has about 100 MiB more than must stay free.
  t.has(await prepare('70000'), { phase: 'Ready' });
  const larger = await smallPackage('1', { fields: { 'Installed-Size': '25000' } });
  await writeFile(`${machine.root}/run/1.deb`, larger);
  await machine.shell('dpkg --install /run/1.deb');
  t.has(await prepare('1000'), { phase: 'Ready' });
  t.has(await prepare('70000'), { reason: 'DiskSpaceLow' });
});

await test("it waits while dpkg's lock is held", async (t, machine) => {
  const node = startNode(machine);
  const prepare = { ...(await node.upload(await smallPackage('2'))), action: 'prepare' } as const;
  const dpkg = spawn('chroot', [machine.root, 'dpkg', '--set-selections'], { env: ENVIRONMENT });
  t.teardown(() => dpkg.kill());
  // Its warning shows that it has the lock.
  dpkg.stdin.write('unknown install\n');
  await once(dpkg.stderr, 'data');
  const { preparation } = await node.settle(prepare);
  t.match(preparation, { reason: 'DpkgUnavailable', message: /lock/ });
  dpkg.stdin.end();
  await once(dpkg, 'close');
  await node.clock.advance(2000);
  await until(async () => (await node.send(prepare)).preparation?.phase === 'Ready');
});

t.test('installer: malformed messages are refused', async (t) => {
  const badDigest = { action: 'fetch', digest: '../a', from: [] };
  for (const order of [null, { action: 'later' }, { action: 'undo', id: 'a\nb' }, badDigest]) {
    t.throws(() => parseOrder(order), { code: 'data-damaged' });
  }
  t.throws(() => parseReport({ version: '1' }), { code: 'data-damaged' });
});

await test("that of a witness obeys the machine's keys, and goes only forward", async (t, machine) => {
  const seen = machine.seenBy('1');
  const withoutNode: Machine['run'] = async (...command) =>
    command.includes('skein.service') ? '0' : seen.run(...command);
  const outcomeOf = async (version: string, { run = withoutNode, from = ['replica'] } = {}) => {
    const bytes = await smallPackage(version);
    const source = { open: async () => ({ sizeBytes: 0, chunks: Readable.from([bytes]) }) };
    const obey = witnessInstaller(
      { log: silentLogger, packagesOf: () => source },
      { ...seen, run },
    );
    const terms = {
      id: 'a',
      digest: `sha256:${hash('sha256', bytes)}`,
      keys: [TRUSTED_KEY],
      level: 3,
    };
    const order = { action: 'prepare', ...terms, from, url: 'no URL' };
    await until(async () => (await obey(order)).preparation?.phase !== 'Working');
    return (await obey(order)).preparation;
  };
  t.match(await outcomeOf('2', { from: [] }), { message: /no node offers it/ }, 'it tries no URL');
  t.match(await outcomeOf('2'), { reason: 'UntrustedSignature', message: /skein witness trust/ });
  await trustKey(TRUSTED_KEY, machine.root);
  t.has(await outcomeOf('0.9'), { reason: 'Downgrade' });
  t.has(await outcomeOf('2', { run: seen.run }), { reason: 'NodeOnMachine' });
  t.has(await outcomeOf('2'), { phase: 'Ready' });
});
