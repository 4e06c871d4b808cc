import t from 'tap';
import { differencesOf, labFlags } from '../../src/lab/node-flags.ts';
import { flagOf, SETTING_KEYS } from '../../src/settings/settings.ts';

const flagsOf = (setup: Parameters<typeof labFlags>[0]) => labFlags(setup).map(({ flag }) => flag);

t.test("lab flags: only the shared disk changes the product's defaults", async (t) => {
  t.strictSame(flagsOf({}), [
    '--eviction-hard=memory.available<100Mi',
    '--image-gc-high-threshold-percent=100',
  ]);
  t.equal(
    flagsOf({ diskMib: 4096 })[0],
    '--eviction-hard=memory.available<100Mi,nodefs.available<10%,nodefs.inodesFree<5%',
    "a host's own data disk has the default thresholds",
  );
});

t.test('lab flags: every flag of a lab is listed with its reason', async (t) => {
  const setup = { ipFamilies: 'ipv6' } as const;
  const listed = differencesOf({ ...setup, flags: [...flagsOf(setup), '--max-pods=9'] });
  t.match(
    listed.map(({ flag, reason }) => `${flag}: ${reason}`),
    [
      /^--cgroup-root: .* cgroup tree/,
      /^--advertise-address: /,
      /^--eviction-hard=.* disk/,
      /^--image-gc-high-threshold-percent=100: .* disk/,
      /^--cluster-cidr=.*: --ip-families ipv6/,
      /^--service-cidr=.*: --ip-families ipv6/,
      /^--max-pods=9: it was given/,
    ],
  );
  const settings = SETTING_KEYS.map(flagOf);
  t.strictSame(
    listed.filter(({ flag }) => !settings.includes(flag.replace(/=.*/, ''))),
    [],
  );
});
