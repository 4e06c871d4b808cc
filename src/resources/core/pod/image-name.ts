/** Parser of image references: `[registry/]repository[:tag][@digest]`, with defaults. */

export type ImageName = {
  /** Host and port of the registry; default docker.io. */
  readonly registry: string;
  /** `library/nginx` for `nginx`. */
  readonly repository: string;
  /** Default `latest`, unless there is a digest. */
  readonly tag: string | undefined;
  /** `sha256:...`. */
  readonly digest: string | undefined;
};

export const DEFAULT_REGISTRY = 'docker.io';
/** Matches a tag of the form `sha256-<hex>`, which stands for the digest `sha256:<hex>`. */
export const DIGEST_TAG = /^sha256-([0-9a-f]{64})$/;

const COMPONENT = /^[a-z0-9]+(?:(?:\.|_|__|-+)[a-z0-9]+)*$/;
const HOST_LABEL = '[A-Za-z0-9](?:[A-Za-z0-9-]*[A-Za-z0-9])?';
const HOST = new RegExp(`^(?:${HOST_LABEL}(?:\\.${HOST_LABEL})*|\\[[0-9A-Fa-f:]+\\])(?::\\d+)?$`);
const TAG = /^\w[\w.-]{0,127}$/;
const DIGEST = /^[a-z0-9]+(?:[.+_-][a-z0-9]+)*:[0-9a-f]{32,}$/;
const IDENTIFIER = /^[0-9a-f]{64}$/;
/** The maximum length of the repository path, not counting registry, tag and digest. */
const REPOSITORY_LENGTH_MAX = 255;

/** The default image of sandboxes, which each node builds. */
export const SANDBOX_IMAGE = 'skein/pause:1';

/** Parses an image reference; undefined if it is malformed. */
export function parseImageName(text: string): ImageName | undefined {
  if (IDENTIFIER.test(text)) return undefined;
  const at = text.indexOf('@');
  const digest = at < 0 ? undefined : text.slice(at + 1);
  const named = at < 0 ? text : text.slice(0, at);
  const colon = named.lastIndexOf(':');
  const isTagged = colon > named.lastIndexOf('/');
  const tag = isTagged ? named.slice(colon + 1) : undefined;
  const path = isTagged ? named.slice(0, colon) : named;
  const registry = registryOf(path);
  const rest = registry === undefined ? path : path.slice(registry.length + 1);
  if (digest !== undefined && !DIGEST.test(digest)) return undefined;
  if (tag !== undefined && !TAG.test(tag)) return undefined;
  if (registry !== undefined && !HOST.test(registry)) return undefined;
  if (rest.length > REPOSITORY_LENGTH_MAX) return undefined;
  if (!rest.split('/').every((part) => COMPONENT.test(part))) return undefined;
  const isDefault = registry === undefined || registry === 'index.docker.io';
  const host = isDefault ? DEFAULT_REGISTRY : registry;
  return {
    registry: host,
    repository: host === DEFAULT_REGISTRY && !rest.includes('/') ? `library/${rest}` : rest,
    tag: tag ?? (digest === undefined ? 'latest' : undefined),
    digest,
  };
}

/** One spelling per image: `nginx`, `docker.io/nginx` and `library/nginx:latest` are the same. A digest wins over a tag. */
export function canonicalName(text: string): string {
  const name = parseImageName(text);
  if (name === undefined) return text;
  const { registry, repository, tag, digest } = name;
  const standsFor = DIGEST_TAG.exec(tag ?? '')?.[1];
  const exact = digest ?? (standsFor === undefined ? undefined : `sha256:${standsFor}`);
  return `${registry}/${repository}${exact === undefined ? `:${tag}` : `@${exact}`}`;
}

/** The registry, if the first component has a dot or a port or is localhost. */
function registryOf(path: string): string | undefined {
  const slash = path.indexOf('/');
  const first = slash < 0 ? '' : path.slice(0, slash);
  const isHost = /[.:]/.test(first) || first === 'localhost' || first !== first.toLowerCase();
  return isHost ? first : undefined;
}

/**
 * The default `imagePullPolicy`: `Always` for the tag `latest` and for neither tag nor digest, else
 * `IfNotPresent`.
 */
export function defaultPullPolicy(image: string): 'Always' | 'IfNotPresent' {
  return parseImageName(image)?.tag === 'latest' ? 'Always' : 'IfNotPresent';
}

/** The error message for a text that `parseImageName` refuses. */
export function nameProblem(text: string): string {
  const path = text.replace(/@.*$/, '').replace(/:[^/]*$/, '');
  const rest = path.slice((registryOf(path)?.length ?? -1) + 1);
  const repository = rest.includes('/') || rest !== path ? rest : `library/${rest}`;
  const isLower = repository === repository.toLowerCase();
  const what = isLower ? '' : `: repository name (${repository}) must be lowercase`;
  return `invalid reference format${what}`;
}
