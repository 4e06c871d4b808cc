import { writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { GuardFiles } from '../../../../../src/host/upgrade-guard.ts';
import {
  BOOT,
  CONFIRMING,
  type Contents,
  SmallMachine,
  smallPackage,
  soundAt,
} from './small-machine.ts';

const FILL_DISK =
  'for size in 64k 1k; do dd if=/dev/zero of=/srv/$size bs=$size conv=fsync || :; done';
const FILES = '/var/lib/skein-upgrade';
const TRACES = 'find /etc/systemd /var/lib -name "skein-upgrade*"';
/** Makes dpkg fail as it does while another one runs. */
const BLOCK_DPKG = `printf '#!/bin/sh\\necho it is locked; exit 2' >/usr/sbin/dpkg; chmod +x /usr/sbin/dpkg`;
/** Makes tar fail after it has written a well-formed archive, as it does over an unreadable file. */
const BREAK_TAR = `printf '#!/bin/sh\\n/usr/bin/tar "$@" && [ $1 != --create ]' >/usr/sbin/tar; chmod +x /usr/sbin/tar`;
/** Ends the guard at its first pause. */
const END_AT_PAUSE = `echo 'kill $PPID' >/run/meanwhile`;

t.setTimeout(0);
const test = (name: string, body: (t: Test, machine: SmallMachine) => Promise<void>) =>
  t.test(`guard: ${name}`, { timeout: 0 }, (t) =>
    SmallMachine.fresh(8, (machine) => body(t, machine)),
  );

const BROKEN: readonly [string, Contents, RegExp][] = [
  ['is never confirmed', {}, /^version 2 was not confirmed healthy within 3 s/],
  ['keeps crashing', { trial: 'echo 10' }, /^version 2 crashed 10 times/],
  ['fills the disk', { trial: `${FILL_DISK}; echo 10` }, /crashed/],
  ['fails in preinst', { scripts: { preinst: 'exit 1' } }, /pre-installation script/],
  ['fails in postinst', { scripts: { postinst: 'echo oh no; exit 1' } }, /exit code 1.*oh no/],
  ['refuses to go', { scripts: { prerm: 'exit 1', postrm: 'exit 1' } }, /not confirmed/],
  [
    'is damaged on the disk',
    { trial: CONFIRMING, scripts: { postinst: 'echo >>/usr/lib/skein/main' } },
    /missing or damaged.*skein\/main/,
  ],
  ['lacks a dependency', { fields: { Depends: 'absent' } }, /dependency problems/],
];
for (const [what, contents, message] of BROKEN) {
  await test(`a version that ${what} is rolled back`, async (t, machine) => {
    const record = 'dpkg-query --status skein; dpkg-query --listfiles skein';
    const before = await machine.shell(record);
    await machine.begin(contents);
    await machine.shell(BOOT);
    t.match(await machine.guardOf('1').read(), { phase: 'RolledBack', message, canUndo: false });
    t.equal(await machine.look(), soundAt('1'));
    t.equal(await machine.shell(record), before);
    t.notMatch(await machine.shell(`ls ${FILES}`), /deb|reserve|spare|stage/);
  });
}

for (const [what, script, message, version] of [
  ['an undo', `touch ${FILES}/undo`, /undone on request/, '1'],
  ['four interruptions', `echo 4 >${FILES}/starts`, /interrupted 4 times/, '1'],
  ['a read error in the old files', BREAK_TAR, /could not be saved/, '1'],
  [
    "a person's upgrade",
    'dpkg --install /run/3.deb; systemctl restart skein.service',
    /installed version 3/,
    '3',
  ],
] as const) {
  await test(`no installation begins after ${what}`, async (t, machine) => {
    await writeFile(`${machine.root}/run/3.deb`, await smallPackage('3'));
    await machine.begin({ trial: CONFIRMING });
    await machine.shell(`${script}; ${BOOT}`);
    t.match(await machine.guardOf(version).read(), { phase: 'Aborted', message });
    t.equal(await machine.look(), soundAt(version));
  });
}

for (const [setting, trial, message] of [
  ['no-act', CONFIRMING, /reported success, but has version 1/],
  ['path-exclude=/usr/lib/skein/chunk?2', CONFIRMING, /missing or damaged.*chunk 2/],
  ['refuse-downgrade', '', /not confirmed/],
] as const) {
  await test(`the exit code of a dpkg with ${setting} is not believed`, async (t, machine) => {
    await machine.begin({ trial });
    await machine.shell(`echo '${setting}' >/etc/dpkg/dpkg.cfg.d/local; ${BOOT}`);
    t.match(await machine.guardOf('1').read(), { phase: 'RolledBack', message });
    t.equal(await machine.look(), soundAt('1'));
  });
}

await test('an undo ends a trial', async (t, machine) => {
  await machine.begin({ trial: 'touch undo' });
  await machine.shell(BOOT);
  t.match(await machine.guardOf('1').read(), { phase: 'RolledBack', message: /on request/ });
  t.equal(await machine.look(), soundAt('1'));
});

await test('an undo without the former package changes nothing', async (t, machine) => {
  await machine.begin({ trial: CONFIRMING });
  await machine.shell(BOOT);
  await machine.guardOf('2').request('undo');
  await machine.shell(`rm ${FILES}/old.deb; ${END_AT_PAUSE}; ${BOOT}`);
  t.equal((await machine.guardOf('2').read())?.phase, 'Confirmed');
  t.equal(await machine.look(), soundAt('2'));
});

await test("a busy dpkg does not cost the new version's scripts", async (t, machine) => {
  await machine.begin({ trial: CONFIRMING, scripts: { prerm: 'touch /run/prerm-ran' } });
  await machine.shell(BOOT);
  await machine.guardOf('2').request('undo');
  await t.rejects(machine.shell(`${BLOCK_DPKG}; ${END_AT_PAUSE}; ${BOOT}`));
  await machine.shell(`rm /usr/sbin/dpkg; ${BOOT}`);
  t.match(await machine.shell('ls /run'), 'prerm-ran');
});

await test('it cancels a start only while files change, and stops no node', async (t, machine) => {
  await machine.begin({});
  const leftOf = (job: string, phase: string) =>
    machine.shell(`rm -f /run/running /run/starting; touch /run/${job}; echo ${phase} >${FILES}/state
      sh ${FILES}/guard.sh hold; find /run -name ${job} -printf %f`);
  for (const phase of ['Installing', 'RollingBack']) {
    t.equal(await leftOf('starting', phase), '', phase);
    t.equal(await leftOf('running', phase), 'running', phase);
  }
  t.equal(await leftOf('starting', 'Confirmed'), 'starting');
});

await test('the way back bears a linked directory and a missing file', async (t, machine) => {
  await machine.shell('mv /usr/lib/skein /srv; ln -s /srv/skein /usr/lib; rm /srv/skein/trial');
  await machine.begin({});
  await machine.shell(BOOT);
  t.equal(await machine.look(), soundAt('1').replace(' trial', ''));
  t.equal((await machine.guardOf('1').read())?.phase, 'RolledBack');
});

await test('without room for the way back nothing is changed', async (t, machine) => {
  await machine.begin({ trial: CONFIRMING });
  await machine.shell(`${FILL_DISK}; truncate --size=-500K /srv/64k; ${BOOT}`);
  t.match(await machine.guardOf('1').read(), { phase: 'Aborted', message: /could not be saved/ });
  t.equal(await machine.look(), soundAt('1'));
});

await test('it returns although the disk fills up again after each phase', async (t, machine) => {
  await machine.begin({ trial: `${FILL_DISK}; ${CONFIRMING}` });
  await machine.shell(BOOT);
  await machine.guardOf('2').request('undo');
  await machine.shell(`${FILL_DISK}; ${BOOT}`);
  t.equal(await machine.look(), soundAt('1'));
});

await test('while dpkg stays busy nothing is changed', async (t, machine) => {
  await machine.begin({ trial: CONFIRMING });
  await machine.shell(`${BLOCK_DPKG}; ${BOOT}; rm /usr/sbin/dpkg`);
  t.match(await machine.guardOf('1').read(), { phase: 'Aborted', message: /it is locked/ });
  t.equal(await machine.look(), soundAt('1'));
});

await test('a return waits for dpkg, with the node running', async (t, machine) => {
  await machine.begin({ trial: CONFIRMING });
  await machine.shell(BOOT);
  await machine.guardOf('2').request('undo');
  const meanwhile = 'cat state /run/running >/run/seen; ln -sf ../bin/dpkg /usr/sbin/dpkg';
  await machine.shell(
    `echo '${meanwhile}' >/run/meanwhile; rm /run/running; ${BLOCK_DPKG}; ${BOOT}`,
  );
  t.match(await machine.shell('cat /run/seen'), /cannot be installed yet: it is locked\s+2$/);
  t.has(await machine.guardOf('1').read(), {
    phase: 'RolledBack',
    message: 'it was undone on request',
  });
  t.equal(await machine.look(), soundAt('1'));
});

await test('a version that takes the machine down is given up', async (t, machine) => {
  await machine.begin({ trial: 'kill -KILL $PPID' });
  for (let boots = 0; boots < 4; boots++) await t.rejects(machine.shell(BOOT));
  await machine.shell(BOOT);
  t.match(await machine.guardOf('1').read(), {
    phase: 'RolledBack',
    message: /interrupted 4 times/,
  });
  t.equal(await machine.look(), soundAt('1'));
});

await test('a version that a person installs meanwhile stays', async (t, machine) => {
  await writeFile(`${machine.root}/run/3.deb`, await smallPackage('3'));
  await machine.begin({ trial: 'dpkg --install /run/3.deb >&2; systemctl restart skein.service' });
  await machine.shell(BOOT);
  t.match(await machine.guardOf('3').read(), { phase: 'Aborted', message: /installed version 3/ });
  t.equal(await machine.look(), soundAt('3'));
});

for (const [version, phase] of [
  ['1', 'RolledBack'],
  ['3', 'Aborted'],
] as const) {
  await test(`a return that fails ends when a person installs ${version}`, async (t, machine) => {
    await writeFile(`${machine.root}/run/mended.deb`, await smallPackage(version));
    await machine.begin({ trial: ': >old.deb; echo 10' });
    const meanwhile =
      'dpkg --install /run/mended.deb; rm /run/mended.deb /run/running || kill $PPID';
    await machine.shell(`echo '${meanwhile}' >/run/meanwhile; ${BOOT}`);
    t.equal((await machine.guardOf(version).read())?.phase, phase);
    t.equal(await machine.look(), soundAt(version));
  });
}

await test('only its own node removes it, and not while files change', async (t, machine) => {
  await machine.begin({ trial: CONFIRMING });
  const files = new GuardFiles(machine.dataDir, machine.seenBy('1'));
  await t.rejects(files.uninstall(), /under way/);
  await machine.shell(BOOT);
  await new GuardFiles('/srv/another', machine.seenBy('2')).uninstall();
  t.not(await machine.shell(TRACES), '');
  await files.uninstall();
  t.equal(await machine.shell(TRACES), '');
});
