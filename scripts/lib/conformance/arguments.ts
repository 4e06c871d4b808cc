/** The command line of `scripts/conformance`. Pure. */

import { dirname, join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import type { WantedDaemons } from '../../../src/lab/host-runtime.ts';
import { type Choice, GROUPS } from './selection.ts';

const PARALLEL_DEFAULT = 8;
const PARALLEL_MAX = 64;

export const HELP = `scripts/conformance E2E_TEST --images ARCHIVE [options] [-- flags of e2e.test]
  Runs Kubernetes' end-to-end suite against a lab of two replicas and a worker, and compares the
  result with the known differences. The programs ginkgo and kubectl must be beside E2E_TEST.
  --images    the suite's images, as written by "docker save"; may be repeated
  --only      "conformance" or "further" (default: both)
  --focus     runs only the specs whose name matches this regular expression; may be repeated
  --skip      leaves out the specs whose name matches; may be repeated
  --parallel  how many specs run at once (default ${PARALLEL_DEFAULT})
  --runtime   of the lab's hosts, "docker" (the default) or "containerd"
  --containerd  another containerd than the machine's
  --name      the lab's name (default conformance)
  --list      prints the names of the chosen specs, and starts no lab
  Exit code: 0 if the result is as known, 1 if it differs, 2 if the suite could not be run.`;

/** The paths of the suite's programs, which are of one release of Kubernetes. */
export type Programs = {
  readonly suite: string;
  readonly ginkgo: string;
  readonly kubectl: string;
};

export type RunRequest = {
  readonly kind: 'run' | 'list';
  readonly programs: Programs;
  readonly images: readonly string[];
  readonly choice: Choice;
  readonly parallel: number;
  readonly lab: string;
  readonly daemons: WantedDaemons;
  readonly suiteFlags: readonly string[];
};

/** Throws an error that names the option and the remedy if `args` are invalid. */
export function parseRequest(args: readonly string[]): RunRequest | { readonly kind: 'help' } {
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const { values, positionals } = parseArgs({
    args: args.slice(0, end),
    allowPositionals: true,
    options: {
      containerd: { type: 'string' },
      focus: { type: 'string', multiple: true, default: [] },
      help: { type: 'boolean' },
      images: { type: 'string', multiple: true, default: [] },
      list: { type: 'boolean' },
      name: { type: 'string', default: 'conformance' },
      only: { type: 'string' },
      parallel: { type: 'string', default: String(PARALLEL_DEFAULT) },
      runtime: { type: 'string', default: 'docker' },
      skip: { type: 'string', multiple: true, default: [] },
    },
  });
  if (values.help) return { kind: 'help' };
  const [path] = positionals;
  if (path === undefined || positionals.length > 1) {
    throw new Error('name exactly one file, the program e2e.test');
  }
  if (!values.list && values.images.length === 0) {
    throw new Error('--images: name an archive of the images, since a lab reaches no registry');
  }
  const only = GROUPS.find((group) => group === values.only);
  if (only === undefined && values.only !== undefined) {
    throw new Error(`--only: must be ${GROUPS.join(' or ')}, got "${values.only}"`);
  }
  const parallel = Number(values.parallel);
  if (!Number.isInteger(parallel) || parallel < 1 || parallel > PARALLEL_MAX) {
    throw new Error(`--parallel: must be from 1 to ${PARALLEL_MAX}, got "${values.parallel}"`);
  }
  const { runtime, containerd } = values;
  if (runtime !== 'docker' && runtime !== 'containerd') {
    throw new Error(`--runtime: must be docker or containerd, got "${runtime}"`);
  }
  const suite = resolve(path);
  const beside = (name: string): string => join(dirname(suite), name);
  return {
    kind: values.list ? 'list' : 'run',
    programs: { suite, ginkgo: beside('ginkgo'), kubectl: beside('kubectl') },
    images: values.images.map((archive) => resolve(archive)),
    choice: { only, focus: values.focus, skip: values.skip },
    parallel,
    lab: values.name,
    daemons: {
      runtimes: { all: runtime },
      ...(containerd && { containerds: { all: resolve(containerd) } }),
    },
    suiteFlags: args.slice(end + 1),
  };
}
