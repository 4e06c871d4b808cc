/** Opens a port of a pod or Service in a tab of its own. */

import type { PortLink } from '../../contracts/console-session.ts';
import { askSessions } from './connection.ts';
import { server, session } from './state.ts';

export type Port = {
  readonly resource: 'pods' | 'services';
  readonly namespace: string;
  readonly name: string;
  /** Its number or name. */
  readonly port: number | string;
  /** Default http. */
  readonly scheme?: 'http' | 'https';
};

/**
 * Call it directly from a click handler, or the browser blocks the new tab. Rejects with a message
 * for the user.
 */
export async function openPort({ resource, namespace, name, port, scheme }: Port): Promise<void> {
  const tab = window.open();
  if (tab === null) throw new Error('The browser has blocked the new tab. Allow pop-ups here.');
  // The new tab starts with a copy of this tab's session storage, which holds the token, and with a
  // reference to this tab. Remove both before it shows the pod's page.
  tab.sessionStorage.clear();
  tab.opener = null;
  const target = `${scheme === 'https' ? 'https:' : ''}${name}:${port}`;
  const json = { path: `/api/v1/namespaces/${namespace}/${resource}/${target}/proxy` };
  try {
    const link = await askSessions<PortLink>('/links', { token: session.peek()?.token, json });
    tab.location.replace(server.peek().origin + link.path);
  } catch (error) {
    tab.close();
    throw error;
  }
}
