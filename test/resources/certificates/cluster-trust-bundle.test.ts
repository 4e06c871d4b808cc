/** ClusterTrustBundles: certificates and nothing else, under the name of their signer. */

import t from 'tap';
import {
  validateTrustBundle,
  validateTrustBundleUpdate,
} from '../../../src/resources/certificates/cluster-trust-bundle.ts';
import type { ClusterTrustBundle } from '../../../src/resources/generated/kinds.ts';
import { CERTIFICATE, REQUEST } from '../../api/http/samples.ts';

const bundle = (name: string, signerName?: string, trustBundle = CERTIFICATE) =>
  ({ metadata: { name }, spec: { signerName, trustBundle } }) as ClusterTrustBundle;
const told = (of: ClusterTrustBundle) =>
  validateTrustBundle(of).map(({ field, detail }) => `${field}: ${detail}`);

t.test('trust bundles: the name has the signer as a prefix', async (t) => {
  t.strictSame(told(bundle('plain')), []);
  t.strictSame(told(bundle('example.com:s:1', 'example.com/s')), []);
  t.match(told(bundle('a:b')), [/must not have ":" in its name$/]);
  t.match(told(bundle('plain', 'example.com/s')), [/named with prefix example.com:s:$/]);
  t.match(validateTrustBundleUpdate(bundle('x'), bundle('x', 'example.com/s')), [
    { field: 'spec.signerName', detail: 'field is immutable' },
  ]);
});

t.test('trust bundles: a missing name causes no exception', async (t) => {
  const { spec } = bundle('x');
  t.strictSame(told({ metadata: {}, spec } as ClusterTrustBundle), []);
});

t.test('trust bundles: anything but certificates is refused', async (t) => {
  t.match(told(bundle('x', undefined, '')), [/^spec.trustBundle: /]);
  t.match(told(bundle('x', undefined, 'words')), [/at least one trust anchor$/]);
  t.match(told(bundle('x', undefined, REQUEST)), [/bad block type: CERTIFICATE REQUEST$/]);
  const broken = CERTIFICATE.replace('MII', 'AAA');
  t.match(told(bundle('x', undefined, broken)), [/does not parse as X.509$/]);
});
