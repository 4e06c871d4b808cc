/** clusterTrustBundle projections. */

import t from 'tap';
import type { ClusterTrustBundle } from '../../../../../agents/common/kinds.ts';
import { trustAnchors } from '../../../../../agents/node/pods/volumes/payload.ts';

const certificate = (text: string) =>
  `-----BEGIN CERTIFICATE-----\n${text}\n-----END CERTIFICATE-----`;
const bundle = (name: string, texts: string[], signerName?: string): ClusterTrustBundle => ({
  metadata: { name, labels: { of: name } },
  spec: { signerName, trustBundle: `note\n${texts.map(certificate).join('\nnote\n')}\n` },
});
const BUNDLES = [
  bundle('own', ['b', 'a']),
  bundle('s:1', ['c', 'a'], 'example.com/s'),
  bundle('s:2', ['c', 'd'], 'example.com/s'),
];
const path = 'ca.crt';

t.test('clusterTrustBundle: selects by name, or by signerName and labels', async (t) => {
  const cases: [source: object, certificates: string[]][] = [
    [{ name: 'own' }, ['a', 'b']],
    [{ signerName: 'example.com/s', labelSelector: {} }, ['a', 'c', 'd']],
    [{ signerName: 'example.com/s', labelSelector: { matchLabels: { of: 's:1' } } }, ['a', 'c']],
    [{ signerName: 'example.com/s', optional: true }, []],
    [{ name: 'none', optional: true }, []],
  ];
  for (const [source, certificates] of cases) {
    const pem = certificates.map((text) => `${certificate(text)}\n`).join('');
    t.same(trustAnchors({ path, ...source }, BUNDLES), { kind: 'found', pem });
  }
});

t.test('clusterTrustBundle: a missing bundle is an error unless optional', async (t) => {
  t.same(trustAnchors({ path, name: 'none' }, BUNDLES), {
    kind: 'missing',
    message: 'clustertrustbundles.certificates.k8s.io "none" not found',
  });
  t.match(trustAnchors({ path, signerName: 'example.com/s' }, BUNDLES), {
    message: /matched zero ClusterTrustBundles$/,
  });
});
