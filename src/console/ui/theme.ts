/**
 * The dark or light theme. It follows the system's setting until the user chooses the other theme.
 */

import { computed, effect, signal } from '@preact/signals';

const KEY = 'skein.theme';

const darkSystem = matchMedia('(prefers-color-scheme: dark)');
const system = signal<'dark' | 'light'>(darkSystem.matches ? 'dark' : 'light');
const chosen = signal(localStorage.getItem(KEY));

darkSystem.addEventListener('change', ({ matches }) => {
  system.value = matches ? 'dark' : 'light';
});

export const theme = computed(() =>
  chosen.value === 'dark' || chosen.value === 'light' ? chosen.value : system.value,
);

effect(() => {
  document.documentElement.dataset['theme'] = theme.value;
});

/** Switches to the other theme. Switching back to the system's follows the system again. */
export function switchTheme(): void {
  const other = theme.value === 'dark' ? 'light' : 'dark';
  if (other === system.value) localStorage.removeItem(KEY);
  else localStorage.setItem(KEY, other);
  chosen.value = localStorage.getItem(KEY);
}
