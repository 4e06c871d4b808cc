/** TLS certificates for Ingresses and Gateways, by ACME or from a CA of the user. */

import type { Feature } from '../../extension/feature.ts';

export const certificates: Feature = {
  name: 'certificates',
  kinds: {
    'certificateissuers.skein.io': async () => {
      const { CERTIFICATE_ISSUER_DEFINITION } = await import('./kinds/definitions.ts');
      return { definition: () => CERTIFICATE_ISSUER_DEFINITION };
    },
    'tlscertificates.skein.io': async () => {
      const { TLS_CERTIFICATE_DEFINITION } = await import('./kinds/definitions.ts');
      return { definition: () => TLS_CERTIFICATE_DEFINITION };
    },
  },
  replica: async () => (await import('./replica.ts')).replica,
};
