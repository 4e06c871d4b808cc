/**
 * Builds the command lines and input files for helm. Text from a user always follows `--flag=` or
 * `--`, so that helm never reads it as an option. Data from a Secret is passed in files. Pure.
 */

import type { SandboxRun } from '../../../../extension/sandbox.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { KUBERNETES_VERSION } from '../../../../lib/version.ts';
import type { ChartSource, Desired } from '../desired.ts';
import { DIGEST_LABEL } from '../history.ts';

export type Deployment = {
  readonly kind: 'install' | 'upgrade';
  readonly archive: Buffer;
  readonly createNamespace: boolean;
  /** Only prints the record of the revision. Default false. */
  readonly isDryRun?: boolean;
  /** Default false. */
  readonly skipsHooks?: boolean;
  /** Omits `--wait`, because the caller waits for the upgrade to become ready. Default false. */
  readonly skipsWait?: boolean;
};

export type Operation = (
  | Deployment
  | { readonly kind: 'rollback'; readonly revision: number }
  | { readonly kind: 'uninstall' }
) & {
  /** Whether `--server-side=auto` would make Helm 4 use server-side apply here. Default false. */
  readonly isAutoServerSide?: boolean;
};

const DOWNLOAD_DEADLINE_MS = 600_000;
/** The limit for helm's history. Each revision takes up to a megabyte of every replica's memory. */
const REVISIONS_MAX = 5;
const TEMPLATE_DEADLINE_MS = 300_000;
/** `$0` is helm, and paths are relative, so that a download also runs outside the sandbox. */
const PULL = 'mkdir out && "$0" pull --destination=out "$@" >&2 && base64 -w0 out/*';
const UPDATE_AND_PULL = `"$0" repo update >&2 && ${PULL}`;

/** The run that prints the chart's archive in base64. Throws config-invalid for a bad Docker config. */
export function downloadRun(
  { spec, access }: Desired,
  source: Extract<ChartSource, { url: string }>,
): SandboxRun {
  const { authorityPem, auth, dockerConfig } = access;
  const caFile = authorityPem && 'ca.crt';
  const [certFile, keyFile] = auth['tls.crt'] ? ['tls.crt', 'tls.key'] : [];
  const repository = {
    name: 'repo',
    url: source.url,
    username: auth['username'],
    password: auth['password']?.replace(/\r?\n$/, ''),
    caFile,
    certFile,
    keyFile,
    insecure_skip_tls_verify: spec.insecureSkipTLSVerify,
    pass_credentials_all: spec.authPassCredentials,
  };
  const options = flags({
    version: source.kind !== 'archive' && spec.version,
    'ca-file': caFile,
    'cert-file': certFile,
    'key-file': keyFile,
    'insecure-skip-tls-verify': spec.insecureSkipTLSVerify,
    'plain-http': spec.plainHTTP,
  });
  const isRepository = source.kind === 'repository';
  const [script, chart] = isRepository
    ? [UPDATE_AND_PULL, `repo/${source.name}`]
    : [PULL, source.url];
  return {
    command: ['sh', '-c', script, '/helm', ...options, '--', chart],
    files: {
      'repositories.json': JSON.stringify({ repositories: isRepository ? [repository] : [] }),
      'registries.json': withoutHelpers(dockerConfig ?? '{}'),
      'ca.crt': authorityPem,
      'tls.crt': auth['tls.crt'] ?? '',
      'tls.key': auth['tls.key'] ?? '',
    },
    env: {
      HELM_REPOSITORY_CONFIG: 'repositories.json',
      HELM_REGISTRY_CONFIG: 'registries.json',
    },
    network: { url: firstUrlOf(source, spec.plainHTTP) },
    deadlineMs: DOWNLOAD_DEADLINE_MS,
  };
}

/** The URL that helm requests first, without credentials; undefined if helm will refuse it. */
function firstUrlOf(source: { kind: string; url: string }, isPlain = false): URL | undefined {
  const registry = /^oci:\/\/([^/]*)/.exec(source.url)?.[1];
  const url = URL.parse(registry ? `${isPlain ? 'http' : 'https'}://${registry}/v2/` : source.url);
  if (url === null || !/^https?:$/.test(url.protocol)) return undefined;
  if (source.kind === 'repository') url.pathname = url.pathname.replace(/\/?$/, '/index.yaml');
  url.username = '';
  url.password = '';
  return url;
}

/** The run that changes the release, for helm of the version `major`. */
export function releaseRun(
  desired: Desired,
  operation: Operation,
  { major, kubeconfig }: { readonly major: number; readonly kubeconfig: string },
): SandboxRun {
  const { name, namespace, spec, timeoutMs, deadlineMs } = desired;
  const { kind } = operation;
  const files: Record<string, string | Buffer> = { kubeconfig };
  const operands = [name];
  const options = flags({
    namespace,
    timeout: `${timeoutMs}ms`,
    wait:
      kind === 'uninstall' ||
      (kind === 'upgrade' && spec.failurePolicy !== 'abort' && !operation.skipsWait),
    'history-max': (kind === 'upgrade' || kind === 'rollback') && String(REVISIONS_MAX),
    // Retry a failed installation with `install --replace`. Unlike an upgrade, that runs the
    // install hooks.
    replace: kind === 'install',
    // Without this flag, helm reuses the previous values if it is given none. Removing the last
    // value would then keep them all.
    'reset-values': kind === 'upgrade',
  });
  if (major >= 4 && kind !== 'uninstall') options.push(...applyFlags(desired, operation));
  if (kind === 'rollback') operands.push(String(operation.revision));
  if (kind === 'install' || kind === 'upgrade') {
    operands.push('/work/chart.tgz');
    const given = valuesGiven(desired);
    Object.assign(files, given.files, { 'chart.tgz': operation.archive });
    options.push(
      ...given.options,
      ...flags({
        labels: `${DIGEST_LABEL}=${desired.digest}`,
        'create-namespace': operation.createNamespace,
        'take-ownership': spec.takeOwnership,
        'no-hooks': operation.skipsHooks,
        'dry-run': operation.isDryRun && 'server',
        output: 'json',
      }),
    );
  }
  const env = { KUBECONFIG: '/work/kubeconfig', HELM_DRIVER: spec.driver };
  return { command: ['/helm', kind, ...options, '--', ...operands], files, env, deadlineMs };
}

/** The run that prints the objects of a release, without a cluster. */
export function templateRun(
  desired: Desired,
  {
    archive,
    isNew,
    skipsHooks,
  }: Pick<Deployment, 'archive' | 'skipsHooks'> & { readonly isNew: boolean },
): SandboxRun {
  const { major, minor, patch } = KUBERNETES_VERSION;
  const { files, options } = valuesGiven(desired);
  options.push(
    ...flags({
      namespace: desired.namespace,
      'kube-version': `v${major}.${minor}.${patch}`,
      'include-crds': isNew,
      'skip-tests': true,
      'no-hooks': skipsHooks,
    }),
  );
  return {
    command: ['/helm', 'template', ...options, '--', desired.name, './chart.tgz'],
    files: { ...files, 'chart.tgz': archive },
    deadlineMs: TEMPLATE_DEADLINE_MS,
  };
}

function valuesGiven(desired: Desired): { files: Record<string, string>; options: string[] } {
  const files = Object.fromEntries(
    desired.values.map(({ text }, index) => [`values-${index + 1}.yaml`, text]),
  );
  const options = Object.keys(files).map((name) => `--values=${name}`);
  return { files, options: [...options, ...setFlags(desired)] };
}

/**
 * The flags for Helm 4's server-side apply. Conflicts are forced by default: otherwise one
 * `kubectl scale` would make every later upgrade and its rollback fail. Helm refuses
 * `--force-conflicts` with client-side apply, which has no conflicts.
 */
function applyFlags({ spec }: Desired, { isAutoServerSide }: Operation): string[] {
  if (spec.serverSide === 'false') return ['--server-side=false'];
  const isServerSide = spec.serverSide === 'true' || spec.forceConflicts || isAutoServerSide;
  if (!isServerSide) return [];
  return flags({ 'server-side': 'true', 'force-conflicts': spec.forceConflicts ?? true });
}

/**
 * The flags for `spec.set`. As in k3s, a quoted number stays a string, a quoted boolean becomes a
 * boolean, and a comma is part of the value instead of a separator.
 */
function setFlags({ spec: { set = {} } }: Desired): string[] {
  return Object.keys(set)
    .sort()
    .map((key) => {
      const value = set[key];
      if (typeof value !== 'string' || /^(true|false|null)$/i.test(value))
        return `--set=${key}=${value}`;
      return `--set-string=${key}=${value.replace(/\\.|,/gs, (found) => (found === ',' ? '\\,' : found))}`;
    });
}

/** Keeps only `auths`, because `credsStore` and `credHelpers` name programs that helm would run. */
function withoutHelpers(dockerConfig: string): string {
  try {
    return JSON.stringify({ auths: JSON.parse(dockerConfig).auths ?? {} });
  } catch {
    throw new SkeinError(
      'config-invalid',
      '.dockerconfigjson of dockerRegistrySecret is no JSON object',
    );
  }
}

/** Formats command-line flags, leaving out those whose value is false, empty or undefined. */
function flags(values: Readonly<Record<string, string | boolean | undefined>>): string[] {
  return Object.entries(values)
    .filter(([, value]) => value)
    .map(([flag, value]) => (value === true ? `--${flag}` : `--${flag}=${value}`));
}
