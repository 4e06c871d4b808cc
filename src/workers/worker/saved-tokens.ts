/**
 * Service account tokens for a worker's pods. A worker has no key to sign tokens, so it keeps each
 * pod's last token on disk. Without that, a pod could not restart while the worker is cut off.
 */

import { createHash } from 'node:crypto';
import { mkdir, readFile } from 'node:fs/promises';
import type { ServiceAccountTokens, TokenRequest, Vault } from '../../../agents/node/pods/ports.ts';
import { isTransient } from '../../client/errors.ts';
import type { Client, IssuedToken } from '../../client/types.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { writePrivateFile } from '../../lib/private-file.ts';
import type { StoreReader } from '../../store/types.ts';
import { TOKEN_KEY_ID } from '../followed.ts';

export type SavedTokensComponents = {
  readonly client: Pick<Client, 'requestToken'>;
  readonly copy: Pick<StoreReader, 'get'>;
  readonly vault: Vault;
  readonly log: Logger;
  /** The directory of a pod's files, which is deleted with the pod. */
  readonly directoryOf: (uid: string) => string;
};

type Saved = IssuedToken & { readonly keyId: string | undefined };

export function savedTokens(components: SavedTokensComponents): ServiceAccountTokens {
  const { client, copy, log } = components;
  const keyId = () => (copy.get(TOKEN_KEY_ID)?.object as { id?: string } | undefined)?.id;
  return {
    keyId,
    async create(wanted) {
      const { namespace, serviceAccount: name, ...request } = wanted;
      try {
        const signedWith = keyId();
        const issued = await client.requestToken({ namespace, name }, request);
        await save(components, wanted, { ...issued, keyId: signedWith });
        return issued;
      } catch (error) {
        const saved = isTransient(error) ? await load(components, wanted) : undefined;
        if (saved === undefined) throw error;
        log.info({ namespace, pod: request.pod.name }, 'without a replica: used a saved token');
        return saved;
      }
    },
  };
}

function fileOf({ directoryOf }: SavedTokensComponents, request: TokenRequest) {
  const { pod, audiences, expirationSeconds } = request;
  const place = JSON.stringify([pod.uid, audiences, expirationSeconds]);
  const name = createHash('sha256').update(place).digest('hex').slice(0, 16);
  return { place, path: `${directoryOf(pod.uid)}/token-${name}` };
}

/** Never rejects: a full disk must not stop pods. */
async function save(components: SavedTokensComponents, request: TokenRequest, saved: Saved) {
  const { vault, log, directoryOf } = components;
  const { place, path } = fileOf(components, request);
  try {
    await mkdir(directoryOf(request.pod.uid), { recursive: true, mode: 0o700 });
    await writePrivateFile(path, vault.encrypt(place, Buffer.from(JSON.stringify(saved))));
  } catch (error) {
    log.warn({ path, error: messageOf(error) }, 'a token could not be saved');
  }
}

async function load(components: SavedTokensComponents, request: TokenRequest) {
  const { place, path } = fileOf(components, request);
  const bytes = await readFile(path).catch(() => undefined);
  const text = bytes && components.vault.decrypt(place, bytes);
  return text && (JSON.parse(Buffer.from(text).toString('utf8')) as Saved);
}
