/** Explains a program that exists and yet does not run: its mode, line ends, first line or format. */

import { posix } from 'node:path';
import type { ObjectRef, Remedy } from '../../../contracts/diagnostics.ts';
import type { Volume } from '../../../resources/generated/kinds.ts';
import { kubectl } from '../common/commands.ts';
import { lookUp } from '../common/lookups.ts';
import { refTo, titleOf } from '../common/refs.ts';
import { inWordsOfRunc } from './crun-words.ts';
import { type ContainerCase, excerpt, type Reading } from './pod-case.ts';
import { changeContainer, changeSpec } from './remedies.ts';

/** A key of a ConfigMap or Secret, as the container sees it. */
type MountedFile = {
  readonly volume: Volume;
  readonly field: 'configMap' | 'secret';
  readonly origin: ObjectRef;
  readonly key: string;
  readonly mode: number;
  /** Undefined if the user may not get it, or it has no such key. */
  readonly content: string | undefined;
};

const DEFAULT_MODE = 0o644;
const EXECUTABLE_MODE = 0o755;
const RUN_BITS = 0o111;
/** Words of a command that are looked up as files. */
const WORDS_MAX = 16;
/** As runc and the shells say it: `exec: "/a": `, `exec /a: `, `sh: 1: /a: `. */
const REFUSAL =
  /(?:^|\s)(exec:? )?"?([^\s":]{1,256})"?: (permission denied|exec format error|no such file or directory|not found|cannot execute: required file not found)/i;
/** Exit codes of a shell that could not run a command. */
const SHELL_REFUSALS = [126, 127];
/** A carriage return where sh, bash and env quote the word that they do not know. */
const QUOTED_RETURN = /\$'[^'\n]{0,80}\\r'|\\r['’]: |\^M: |\r['’]?: \w|[Ii]llegal option -\r/;

/** `output` is that of the run, or the runtime's refusal. Undefined if it has another fault. */
export function explainScript(
  of: ContainerCase,
  output: string,
  exitCode: number,
): Reading | undefined {
  const lastLine = output.trimEnd().split('\n').at(-1) ?? '';
  const [, byRuntime, refused, why = ''] =
    REFUSAL.exec(inWordsOfRunc(lastLine, of.spec.command)) ?? [];
  const path = byRuntime || SHELL_REFUSALS.includes(exitCode) ? refused : undefined;
  const file = path === undefined ? undefined : mountedFile(of, path);
  if (path && /denied/i.test(why)) return notExecutable(of, path, file);
  if (path && /format/i.test(why)) return wrongFormat(of, path, file);
  if (path && /^#!.*\r\n/.test(file?.content ?? '')) return windowsLineEnds(path, file);
  const isQuoted = QUOTED_RETURN.test(output);
  const script = isQuoted || /syntax error/i.test(output) ? scriptWithReturns(of) : undefined;
  if (script || isQuoted) return windowsLineEnds(script?.path, script?.file);
  // True if the file itself exists. The runtime's error begins with `exec /a: ` if it has found the
  // file, and with `exec: "/a": ` if it has not.
  const isPresent = byRuntime === 'exec ' || file?.content !== undefined || /required/.test(why);
  return path && isPresent ? missingInterpreter(of, path, file) : undefined;
}

function notExecutable(of: ContainerCase, path: string, file: MountedFile | undefined): Reading {
  const reason = 'NotExecutable';
  if (file && (file.mode & RUN_BITS) === 0) {
    const { volume, field } = file;
    const items = volume[field]?.items?.map((item) =>
      item.key === file.key && item.mode !== undefined ? { ...item, mode: EXECUTABLE_MODE } : item,
    );
    const volumes = [{ name: volume.name, [field]: { defaultMode: EXECUTABLE_MODE, items } }];
    const cause = `cannot run ${path}: volume ${volume.name} gives it the mode 0${file.mode.toString(8)}, which is not executable`;
    return { reason, cause, remedies: [changeSpec(of, 'Give it the mode 0755', { volumes })] };
  }
  const cause = `cannot run ${excerpt(path)}: it lacks the execute permission for the container's user, or is a directory`;
  const remedies = [{ text: `Run chmod +x on it where image ${of.spec.image} is built` }];
  return { reason, cause, remedies: [...remedies, ...throughShell(of, path)] };
}

function wrongFormat(of: ContainerCase, path: string, file: MountedFile | undefined): Reading {
  const reason = 'ExecFormatError';
  if (file?.content !== undefined && !file.content.startsWith('#!')) {
    const cause = `cannot run ${path}: it does not begin with a line such as #!/bin/sh`;
    return { reason, cause, remedies: [edit(file, 'Add that line to'), ...throughShell(of, path)] };
  }
  const { nodeName: name = '' } = of.pod.spec;
  const node = lookUp(of.world, 'Node', { name });
  const own = typeof node === 'string' ? undefined : node.status?.nodeInfo?.architecture;
  return {
    reason,
    cause: `cannot run ${excerpt(path)}: it is built for another processor than that of node ${name}${own ? ` (${own})` : ''}, or is a script without a first line such as #!/bin/sh`,
    remedies: [{ text: `Build image ${of.spec.image} for ${own ?? "the node's architecture"}` }],
  };
}

function windowsLineEnds(path: string | undefined, file: MountedFile | undefined): Reading {
  const text = 'Save it with Unix line ends (LF), for example with dos2unix, and';
  const origin = file ? `apply ${titleOf(file.origin)} again` : 'build the image again';
  return {
    reason: 'WindowsLineEnds',
    cause: `cannot run ${path ?? 'a script'}: it has Windows line ends (CRLF)`,
    remedies: [{ text: `${text} ${origin}` }],
  };
}

function missingInterpreter(of: ContainerCase, path: string, file?: MountedFile): Reading {
  const reason = 'InterpreterNotFound';
  const [, interpreter] = /^#! ?(\S+)/.exec(file?.content ?? '') ?? [];
  if (file && interpreter) {
    const cause = `cannot run ${path}: its interpreter ${excerpt(interpreter)} does not exist in image ${of.spec.image}`;
    return {
      reason,
      cause,
      remedies: [edit(file, 'Name another interpreter in the first line of')],
    };
  }
  return {
    reason,
    cause: `cannot run ${excerpt(path)}, which exists, but its interpreter does not: a script has Windows line ends (CRLF) or names a shell that the image lacks, or a program needs another C library`,
    remedies: [{ text: `Look at its first line and line ends, and build ${of.spec.image} again` }],
  };
}

function edit({ origin, key }: MountedFile, advice: string): Remedy {
  return { text: `${advice} the key ${key}`, command: kubectl('edit', origin) };
}

function throughShell(of: ContainerCase, path: string): Remedy[] {
  const { command = [] } = of.spec;
  if (command[0] !== path) return [];
  const text = 'Or, if it is a shell script, let a shell run it';
  return [changeContainer(of, text, { command: ['sh', ...command] })];
}

/** The mounted file with CRLF that the command names. */
function scriptWithReturns(of: ContainerCase) {
  const { command = [], args = [] } = of.spec;
  const words = [...command, ...args].flatMap((word) => word.split(/[\s;]+/, WORDS_MAX));
  return words
    .slice(0, WORDS_MAX)
    .values()
    .map((path) => ({ path, file: mountedFile(of, path) }))
    .find(({ path, file }) => {
      const { content = '' } = file ?? {};
      return content.includes('\r\n') && (content.startsWith('#!') || path.endsWith('.sh'));
    });
}

function mountedFile({ world, pod, spec }: ContainerCase, path: string): MountedFile | undefined {
  const absolute = posix.resolve(spec.workingDir || '/', path);
  const [mount] = (spec.volumeMounts ?? [])
    .filter(({ mountPath }) => !posix.relative(mountPath, absolute).startsWith('..'))
    .sort((a, b) => b.mountPath.length - a.mountPath.length);
  const volume = pod.spec.volumes?.find(({ name }) => name === mount?.name);
  const source = volume?.configMap ?? volume?.secret;
  if (!mount || !volume || !source) return undefined;
  const inside = posix.join(mount.subPath ?? '', posix.relative(mount.mountPath, absolute));
  const item = source.items?.find((one) => one.path === inside);
  if (source.items?.length ? !item : inside === '.') return undefined;
  const key = item?.key ?? inside;
  const kind = volume.configMap ? 'ConfigMap' : 'Secret';
  const { namespace } = pod.metadata;
  const name = volume.configMap?.name ?? volume.secret?.secretName ?? '';
  const object = lookUp(world, kind, { namespace, name });
  const data = typeof object === 'string' ? {} : (object.data ?? {});
  const value = Object.hasOwn(data, key) ? data[key] : undefined;
  return {
    volume,
    key,
    origin: refTo(kind, namespace, name),
    field: volume.configMap ? 'configMap' : 'secret',
    mode: item?.mode ?? source.defaultMode ?? DEFAULT_MODE,
    content: kind === 'Secret' && value ? Buffer.from(value, 'base64').toString() : value,
  };
}
