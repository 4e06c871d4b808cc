/** Reads a pod's backup hooks from the annotations that Velero defines. Pure. */

import * as v from 'valibot';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { goDurationMs } from '../../../../lib/duration.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { jsonOrUndefined } from '../../../../lib/json-or-undefined.ts';
import type { Hook } from '../../protocol/backup-orders.ts';

const SUFFIX = 'hook.backup.velero.io/';
/** Annotations without a phase are the older form of a pre hook. */
const PREFIXES = { pre: [`pre.${SUFFIX}`, SUFFIX], post: [`post.${SUFFIX}`] } as const;
/** A hook's timeout is capped, because the backups of all namespaces wait while a hook runs. */
const TIMEOUT_MS_MAX = 3_600_000;

/** True if the pod asks for a hook, validly or not. */
export function hasHooks(pod: Pod): boolean {
  return (prefixOf(pod, 'pre') ?? prefixOf(pod, 'post')) !== undefined;
}

/** True if the pod asks for a pre hook, validly or not. */
export const hasPreHook = (pod: Pod): boolean => prefixOf(pod, 'pre') !== undefined;

/** Parses the pod's hooks. Throws config-invalid, naming the annotation that is invalid. */
export function hooksOf(pod: Pod): { readonly pre?: Hook; readonly post?: Hook } {
  const [pre, post] = [prefixOf(pod, 'pre'), prefixOf(pod, 'post')];
  return { ...(pre && { pre: hookOf(pod, pre) }), ...(post && { post: hookOf(pod, post) }) };
}

function prefixOf({ metadata }: Pod, phase: keyof typeof PREFIXES): string | undefined {
  return PREFIXES[phase].find((prefix) => metadata.annotations?.[`${prefix}command`]);
}

function hookOf({ metadata, spec }: Pod, prefix: string): Hook {
  const { namespace = '', name, uid = '', annotations = {} } = metadata;
  const read = (key: string) => annotations[prefix + key];
  const invalid = (key: string, rule: string) =>
    new SkeinError('config-invalid', `the annotation ${prefix}${key} must be ${rule}`);
  const containers = [...spec.containers, ...(spec.initContainers ?? [])].map((one) => one.name);
  const container = read('container') ?? containers[0] ?? '';
  if (!containers.includes(container)) throw invalid('container', containers.join(' or '));
  const command = commandIn(read('command')?.trim() ?? '');
  if (!command?.[0]) throw invalid('command', 'a program, or a JSON array of strings');
  const timeoutMs = Number(goDurationMs(read('timeout') ?? '30s'));
  if (!(timeoutMs > 0 && timeoutMs <= TIMEOUT_MS_MAX))
    throw invalid('timeout', 'a duration such as 90s, up to 1h');
  const onError = read('on-error') ?? 'Fail';
  if (onError !== 'Fail' && onError !== 'Continue') throw invalid('on-error', 'Fail or Continue');
  const target = { namespace, pod: name, podUid: uid, container };
  return { target, command, timeoutMs, mayFail: onError === 'Continue' };
}

function commandIn(text: string): readonly string[] | undefined {
  if (!text.startsWith('[')) return [text];
  const words = jsonOrUndefined(text);
  return v.is(v.array(v.string()), words) ? words : undefined;
}
