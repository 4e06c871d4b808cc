/**
 * Shows a state as a word, a shape and a colour, so that nobody has to rely on only one of them.
 */

import type { ComponentChildren } from 'preact';
import { Icon } from './icon.tsx';
import { type Tone, toneOf } from './tone.ts';

export function Badge(props: { readonly tone: Tone; readonly children: ComponentChildren }) {
  return (
    <span class={`badge ${props.tone}`}>
      <Icon name={props.tone} />
      <span>{props.children}</span>
    </span>
  );
}

/** A status as kubectl prints it, such as `Running` or `CrashLoopBackOff`. */
export function StatusBadge({ status }: { readonly status: string }) {
  return <Badge tone={toneOf(status)}>{status}</Badge>;
}
