/**
 * Looks up an image's credentials: in the pod's imagePullSecrets (admission adds those of its
 * ServiceAccount), then in the node's credential helpers and `config.json`.
 */

import { decodeBase64Text, readTextFile } from '../../../../src/lib/decode-text.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { OutboundError } from '../../../../src/lib/outbound/outbound-error.ts';
import { withProgramAccess } from '../../../../src/lib/outbound/programs.ts';
import { DEFAULT_REGISTRY, parseImageName } from '../../../../src/resources/core/pod/image-name.ts';
import type { ObjectSource, RegistryAuth } from '../ports.ts';
import {
  type Credential,
  credentialsFor,
  type Helpers,
  readCredentials,
  readHelperAnswer,
  readHelpers,
} from './credentials.ts';
import type { ImageUser } from './spare-records.ts';

export type KeyringOptions = {
  /** The node's own Docker configuration; read anew for every pull, and may be absent. */
  readonly configPath: string;
};

export type Keys = {
  /** In the order to try them; empty for an anonymous pull. */
  readonly auths: readonly RegistryAuth[];
  /** imagePullSecrets that do not exist. */
  readonly missing: readonly string[];
};

const HELPER_DEADLINE_MS = 15_000;
/** The server name of Docker Hub for credential helpers. */
const DEFAULT_SERVER = 'https://index.docker.io/v1/';

export class Keyring {
  readonly #objects: ObjectSource;
  readonly #log: Logger;
  readonly #configPath: string;

  constructor(deps: { objects: ObjectSource; log: Logger }, options: KeyringOptions) {
    this.#objects = deps.objects;
    this.#log = deps.log;
    this.#configPath = options.configPath;
  }

  async keysFor(user: ImageUser, image: string, signal: AbortSignal): Promise<Keys> {
    const { credentials, missing } = this.#ofUser(user);
    const own = await this.#ownConfig();
    const auths = [
      ...credentialsFor(image, credentials),
      ...(await this.#askHelper(image, readHelpers(own), signal)),
      ...credentialsFor(image, readCredentials(own, 'config.json')),
    ];
    return { auths, missing };
  }

  async #ownConfig(): Promise<string> {
    try {
      const text = await readTextFile(this.#configPath);
      if (text.trim() !== '') JSON.parse(text);
      return text;
    } catch (error) {
      // Log only a code: the JSON parser's message would quote the file, which holds secrets.
      const { code = 'invalid JSON' } = error as NodeJS.ErrnoException;
      if (code === 'ENOENT') return '';
      const facts = { file: this.#configPath, problem: code };
      this.#log.warn(facts, "the node's registry credentials are unusable; run docker login again");
      return '';
    }
  }

  #ofUser({ namespace, pullSecrets }: ImageUser): { credentials: Credential[]; missing: string[] } {
    const credentials: Credential[] = [];
    const missing: string[] = [];
    for (const name of pullSecrets) {
      const data = this.#objects.secret(namespace, name)?.data;
      if (data === undefined) missing.push(name);
      const text = (key: string) => decodeBase64Text(data?.[key]);
      credentials.push(...readCredentials(text('.dockerconfigjson'), 'config.json'));
      credentials.push(...readCredentials(text('.dockercfg'), '.dockercfg'));
    }
    return { credentials, missing };
  }

  /** Runs the credential helper of the image's registry, if any. */
  async #askHelper(image: string, helpers: Helpers, signal: AbortSignal): Promise<RegistryAuth[]> {
    const registry = parseImageName(image)?.registry ?? DEFAULT_REGISTRY;
    const server = registry === DEFAULT_REGISTRY ? DEFAULT_SERVER : registry;
    const helper = helpers.byRegistry[server] ?? helpers.byRegistry[registry] ?? helpers.store;
    if (helper === undefined) return [];
    if (!/^[\w.-]+$/.test(helper)) {
      this.#log.warn({ file: this.#configPath }, 'a credential helper has an invalid name');
      return [];
    }
    const program = `docker-credential-${helper}`;
    try {
      const options = { input: server, deadlineMs: HELPER_DEADLINE_MS, signal };
      // A helper may ask its cloud's API for a token.
      const answer = await withProgramAccess({}, async (env, { explain }) => {
        try {
          return await runCommand(program, ['get'], {
            ...options,
            env: { ...process.env, ...env },
          });
        } catch (error) {
          throw (await explain('')).outage ?? error;
        }
      });
      const auth = readHelperAnswer(server, answer);
      return auth === undefined ? [] : [auth];
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof OutboundError) {
        const facts = { program, registry, cause: error.message };
        this.#log.warn(facts, 'a credential helper cannot reach its server');
        return [];
      }
      // The helper's output may be secret, and is not logged. This is only a debug message, because
      // helpers also fail when they simply have no credential.
      this.#log.debug({ program, registry }, 'a credential helper returned no credential');
      return [];
    }
  }
}
