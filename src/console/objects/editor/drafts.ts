/**
 * Keeps unsaved text. Following a link or closing the tab asks for confirmation first. Navigation
 * by the history buttons or the palette cannot be intercepted, so the draft stays in memory until
 * the user returns.
 */

import { signal } from '@preact/signals';
import { useLayoutEffect } from 'preact/hooks';
import { session } from '../../session/index.ts';
import { confirm } from '../../ui/dialog.tsx';
import { navigate } from '../../ui/location.ts';
import { ROOT } from '../../ui/routes.ts';

const DRAFTS_MAX = 20;

const drafts = signal<ReadonlyMap<string, unknown>>(new Map());

addEventListener('beforeunload', (event) => {
  if (drafts.peek().size > 0) event.preventDefault();
});

/** The user's draft of this name, and its setter; undefined discards it. */
export function useDraft<T>(name: string): [T | undefined, (draft: T | undefined) => void] {
  const key = JSON.stringify([session.value?.user.name, name]);
  const draft = drafts.value.get(key) as T | undefined;
  const setDraft = (next: T | undefined) => {
    const others = [...drafts.peek()].filter(([other]) => other !== key).slice(1 - DRAFTS_MAX);
    drafts.value = new Map(next === undefined ? others : [...others, [key, next]]);
  };
  useLayoutEffect(() => {
    if (draft === undefined) return;
    const guard = (event: MouseEvent) => void askBeforeLeaving(event, () => setDraft(undefined));
    document.addEventListener('click', guard, { capture: true });
    return () => document.removeEventListener('click', guard, { capture: true });
  }, [key, draft === undefined]);
  return [draft, setDraft];
}

async function askBeforeLeaving(event: MouseEvent, discard: () => void): Promise<void> {
  const link = event.target instanceof Element ? event.target.closest('a:not([target])') : null;
  const href = link?.getAttribute('href');
  if (!href?.startsWith(ROOT) || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  const body = 'Your changes have not been applied.';
  if (!(await confirm({ title: 'Discard your changes?', body, action: 'Discard', danger: true }))) {
    return;
  }
  discard();
  navigate(href);
}
