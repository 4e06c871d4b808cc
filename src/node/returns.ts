/**
 * Wires the return of the second machine after `skein recover` was run on one of two machines
 * (src/recovery/returning/). A node whose cluster was never recovered loads none of that code.
 */

import { authorityHash } from '../api/auth/pki.ts';
import { readReturnFile } from '../data-directory/return-file.ts';
import type { Keyring } from '../encryption/keyring.ts';
import { awaitedReturns, type ReturnOffer } from '../membership/return-offer.ts';
import { encodeToken } from '../mesh/join-token.ts';
import type { Mesh } from '../mesh/types.ts';
import type { PendingReturn, ReturnComponents } from '../recovery/returning/switch-cluster.ts';
import type { StoreReader } from '../store/types.ts';

/** Continues this node's return, if it has begun one; see `resumeReturn`. */
export async function maybeResumeReturn(
  components: ReturnComponents,
): Promise<PendingReturn | undefined> {
  const file = await readReturnFile(components.paths.root);
  if (file === undefined) return undefined;
  const { resumeReturn } = await import('../recovery/returning/switch-cluster.ts');
  return resumeReturn(components, file);
}

/** Returns the text of the offer for each former member that may return, by its peer id. */
export function returnOffers(
  state: StoreReader,
  mesh: Pick<Mesh, 'self' | 'addresses'>,
  { keys }: Pick<Keyring, 'keys'>,
): ReadonlyMap<string, string> {
  return new Map(
    awaitedReturns(state).map(({ id, secret, former, fork }) => {
      const token = encodeToken({
        id,
        secret: Buffer.from(secret, 'base64url'),
        caHash: authorityHash(keys.caCertificatePem),
        addresses: mesh
          .addresses()
          .map((one) => (one.includes('/p2p/') ? one : `${one}/p2p/${mesh.self}`)),
      });
      return [former.peer, JSON.stringify({ token, fork } satisfies ReturnOffer)];
    }),
  );
}
