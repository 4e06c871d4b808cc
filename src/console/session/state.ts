/** The session of this tab, and the node that it talks to. */

import { signal } from '@preact/signals';
import type {
  ConsoleServer,
  ConsoleSession,
  ConsoleSettings,
} from '../../contracts/console-session.ts';

export type Server = ConsoleServer & { readonly state: 'connected' | 'searching' };

/**
 * The session is kept in sessionStorage, which ends with the tab and, unlike a cookie, is never
 * sent automatically.
 */
const STORAGE_KEY = 'skein.session';

/** The content of one of the page's meta tags. */
export const metaContent = (name: string): string =>
  document.querySelector<HTMLMetaElement>(`meta[name="${name}"]`)?.content ?? '';

/** The settings that the node wrote into the page's meta tag. */
export const settings = JSON.parse(decodeURIComponent(metaContent('skein'))) as ConsoleSettings;

/** The server that the page came from. */
export const home: ConsoleServer = settings.servers.find(
  ({ origin }) => origin === location.origin,
) ?? { origin: location.origin, node: location.host };

/** Undefined while nobody is logged in. */
export const session = signal<ConsoleSession | undefined>(undefined);

/** The server that requests go to. It changes when the console fails over to another node. */
export const server = signal<Server>({ ...home, state: 'connected' });

/** Why the login page is shown, if the user did not ask for it. */
export const loginProblem = signal('');

/** Keeps the session for reloads of this tab. */
export function beginSession(begun: ConsoleSession): void {
  sessionStorage.setItem(STORAGE_KEY, JSON.stringify(begun));
  loginProblem.value = '';
  session.value = begun;
}

/** Forgets the session; `problem` is shown on the login page. */
export function endSession(problem = ''): void {
  sessionStorage.removeItem(STORAGE_KEY);
  loginProblem.value = problem;
  session.value = undefined;
}

/** Takes up the session that this tab had before a reload. */
export function restoreSession(): void {
  const stored = sessionStorage.getItem(STORAGE_KEY);
  if (stored !== null) session.value = JSON.parse(stored) as ConsoleSession;
}
