import t from 'tap';
import type { EncryptionMode } from '../../../../../agents/node/network/encryption.ts';
import { openEncryption } from '../../../../../agents/node/network/wireguard/open.ts';
import { scratch } from '../../../../support/data-dir.ts';

t.test('encryption: required is refused where its rules would cut the machine off', async (t) => {
  const stateDir = await scratch(t);
  const options = { stateDir, clusterCidrs: ['192.168.0.0/16'], keyAgeMsMax: 3_600_000 };
  const deps = { nodeName: 'a', members: { identity: async () => ({}) } } as never;
  const open = (encryption: EncryptionMode, address: string) =>
    openEncryption(deps, { ...options, encryption, nodeAddresses: [address] });
  await t.rejects(open('required', '192.168.178.5'), {
    code: 'config-invalid',
    message: /192\.168\.178\.5 .* 192\.168\.0\.0\/16/,
  });
  t.ok(await open('preferred', '192.168.178.5'));
  t.ok(await open('required', '10.0.0.5'));
});
