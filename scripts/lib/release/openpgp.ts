/**
 * The OpenPGP key of a download site. The secret key stays in gpg, whose agent asks for the
 * passphrase.
 */

import { findProgram } from '../../../src/lib/linux/find-program.ts';
import { runTool } from '../package/stage.ts';

/** The number of the algorithm in RFC 9580. */
const RSA = '1';

const gpg = (...args: string[]): Promise<string> => runTool('gpg', ['--batch', '--yes', ...args]);

export class OpenPgpKey {
  readonly #fingerprint: string;

  private constructor(fingerprint: string) {
    this.#fingerprint = fingerprint;
  }

  /**
   * Rejects unless `id` names exactly one secret key, whose primary key is an RSA signing key.
   * RHEL 9 needs RSA to verify an rpm.
   */
  static async find(id: string): Promise<OpenPgpKey> {
    const listed = await gpg('--with-colons', '--list-secret-keys', '--', id);
    const rows = listed.split('\n').map((line) => line.split(':'));
    const [key, other] = rows.filter(([type]) => type === 'sec');
    if (other) throw new Error(`--gpg-key: several keys match ${id}; give a fingerprint`);
    if (key?.[3] !== RSA || !key[11]?.includes('s')) {
      throw new Error(
        '--gpg-key: RHEL 9 needs an RSA key that can sign; gpg --quick-generate-key <name> rsa4096 sign never makes one',
      );
    }
    return new OpenPgpKey(rows.find(([type]) => type === 'fpr')?.[9] ?? '');
  }

  /** Returns the public key in ASCII armor. */
  async export(): Promise<string> {
    return (
      await gpg('--armor', '--export-options=export-minimal', '--export', this.#fingerprint)
    ).trim();
  }

  /** Writes `<file>.asc`. */
  async signBeside(file: string): Promise<void> {
    await this.#sign('--armor', '--detach-sign', file);
  }

  /** Writes a signed copy of the text in `file`. */
  async signInto(file: string, copy: string): Promise<void> {
    await this.#sign(`--output=${copy}`, '--clearsign', file);
  }

  async signRpm(file: string): Promise<void> {
    const macros = [
      `__gpg ${findProgram({ program: 'gpg' })}`,
      `_gpg_name ${this.#fingerprint}!`,
      '_gpg_digest_algo sha256',
    ];
    await runTool('rpmsign', [...macros.map((macro) => `--define=${macro}`), '--addsign', file]);
  }

  /** True if `<file>.asc` is this key's signature of the file. */
  async hasSigned(file: string): Promise<boolean> {
    const status = await gpg('--status-fd=1', '--verify', `${file}.asc`, file).catch(() => '');
    return status.includes(`[GNUPG:] VALIDSIG ${this.#fingerprint} `);
  }

  #sign(...args: string[]): Promise<string> {
    return gpg(`--local-user=${this.#fingerprint}!`, '--digest-algo=SHA256', ...args);
  }
}
