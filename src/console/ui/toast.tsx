/** Short messages about what just happened, shown on screen and announced to screen readers. */

import { signal } from '@preact/signals';
import { IconButton } from './button.tsx';
import { Icon } from './icon.tsx';

type Toast = { readonly text: string; readonly tone: 'ok' | 'warning' | 'error' | 'neutral' };

const TOASTS_MAX = 4;
const SHOWN_MS = { ok: 5_000, neutral: 5_000, warning: 15_000 };

const toasts = signal<readonly Toast[]>([]);
const announcement = signal('');

/** Shows a message, by default as a success. An error stays until it is dismissed. */
export function toast(text: string, tone: Toast['tone'] = 'ok'): void {
  const added = { text, tone };
  toasts.value = [...toasts.peek().filter((old) => old.text !== text), added].slice(-TOASTS_MAX);
  if (tone !== 'error') setTimeout(() => dismiss(added), SHOWN_MS[tone]);
}

/** Announces a message to screen readers without showing it. */
export function announce(text: string): void {
  announcement.value = text;
}

function dismiss(gone: Toast): void {
  toasts.value = toasts.peek().filter((shown) => shown !== gone);
}

/** The live regions of `toast` and `announce`; rendered once, by the shell. */
export function Toasts() {
  return (
    <>
      <div class="visually-hidden" aria-live="polite" aria-atomic="true">
        {announcement.value}
      </div>
      <div class="toasts" aria-live="polite">
        {toasts.value.map((shown) => (
          <div key={shown.text} class={`toast ${shown.tone}`}>
            <Icon name={shown.tone} />
            <span>{shown.text}</span>
            <IconButton icon="close" label="Dismiss" onClick={() => dismiss(shown)} />
          </div>
        ))}
      </div>
    </>
  );
}
