/**
 * Decrypts a file with the real sops. It runs without a network, so it cannot reach a key service
 * that the file names.
 */

import { runInSandbox, SandboxError } from '../../../extension/sandbox.ts';
import { decodeBase64Text } from '../../../lib/decode-text.ts';
import { maybeFindProgram } from '../../../lib/linux/find-program.ts';
import { CheckoutError } from './checkout-error.ts';
import { formatOf } from './ciphertext.ts';
import type { File } from './entries.ts';
import { fileTooLarge, tooSlow } from './git-failure.ts';
import { type Bounds, MIB } from './limits.ts';
import { missingProgram } from './run-git.ts';
import type { SecretData } from './types.ts';

/** Does not match `AGE-PLUGIN-` keys, which would make sops run a program. */
const AGE_KEY = /^AGE-SECRET-KEY-[A-Z\d-]+/gm;
const RECIPIENT = /\bage1[a-z\d]{58}\b/g;
const RECIPIENTS_NAMED_MAX = 3;
const FILE_BYTES_MAX = 4 * MIB;
const REENCRYPT = 'encrypt it again from the plaintext, and change it only with "sops edit"';

/**
 * Collects the age private keys from all entries of the Secret, as a key file for sops. Throws
 * InvalidSecret if there is none.
 */
export function readAgeKeys(secret: SecretData): string {
  const keys = Object.values(secret).flatMap(
    (value) => decodeBase64Text(value).match(AGE_KEY) ?? [],
  );
  if (keys.length > 0) return `${keys.join('\n')}\n`;
  throw new CheckoutError(
    'InvalidSecret',
    'the Secret for decryption has no private key of age',
    'add the file that age-keygen has written, as age.agekey',
  );
}

/** Returns the plaintext. Rejects with DecryptionFailed, TooLarge or ProgramMissing. */
export async function decrypt(
  { path, content }: File,
  ageKeys: string | undefined,
  { limits, signal }: Bounds,
): Promise<Buffer> {
  if (content.length > FILE_BYTES_MAX) throw fileTooLarge(path, FILE_BYTES_MAX);
  const format = formatOf(content);
  if (format === undefined) throw strayCiphertext(path);
  if (ageKeys === undefined)
    throw failed(`${path} is encrypted with SOPS`, 'name a Secret with its age key for decryption');
  const sops = maybeFindProgram('sops');
  if (sops === undefined) throw missingProgram('sops', 'put its binary at /usr/local/bin/sops');
  const run = {
    command: ['/sops', '--decrypt', `--input-type=${format}`, `--output-type=${format}`, 'file'],
    programs: { sops },
    files: { file: content, keys: ageKeys },
    env: { SOPS_AGE_KEY_FILE: '/work/keys' },
    deadlineMs: limits.localDeadlineMs,
    // sops may indent the plaintext further than the file was.
    outputBytesMax: 4 * content.length,
  };
  try {
    return await runInSandbox(run, signal);
  } catch (error) {
    throw error instanceof SandboxError ? failureOf(error, { path, content }) : error;
  }
}

/** The error for encrypted values that are not in a whole SOPS file, and so cannot be decrypted. */
export function strayCiphertext(where: string): CheckoutError {
  return failed(
    `${where} has encrypted values outside a file of SOPS`,
    'encrypt the whole manifest, or keep the encrypted file by itself and name it in a secretGenerator',
  );
}

/** Never quotes sops, whose messages may have values and keys in them. */
function failureOf(error: SandboxError, { path, content }: Omit<File, 'kind'>): CheckoutError {
  if (error.limit === 'time') return tooSlow(`sops has not opened ${path}`);
  if (/MAC mismatch|Could not decrypt (value|with AES)|Error decrypting tree/i.test(error.message))
    return failed(`${path} was changed after it was encrypted`, REENCRYPT);
  if (!/Failed to get the data key/i.test(error.message))
    return failed(`sops cannot read ${path}`, `check that "sops --decrypt" can; ${REENCRYPT}`);
  const recipients = [...new Set(content.toString('latin1').match(RECIPIENT))];
  const named = recipients.slice(0, RECIPIENTS_NAMED_MAX).join(', ') || 'no key of age';
  return failed(
    `no key of the Secret opens ${path}, which is encrypted for ${named}`,
    'add the private key to the Secret, or its public key to the file with "sops updatekeys"',
  );
}

const failed = (problem: string, remedy: string): CheckoutError =>
  new CheckoutError('DecryptionFailed', problem, remedy);
