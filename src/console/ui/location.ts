/** The browser's address as signals. Pages keep their state there, so that a link restores a view. */

import { batch, computed, signal } from '@preact/signals';
import { site, siteOf } from '../session/site.ts';
import { ROOT } from './routes.ts';

export { listHref, objectHref, pageHref } from './routes.ts';

const NAMESPACE_KEY = site === undefined ? 'skein.namespace' : 'skein.site-namespace';
const ALL = '*';

const url = signal(new URL(location.href));

export const pathname = computed(() => url.value.pathname);

/** The chosen namespace; empty for all. It follows `?namespace=` and stays when that is absent. */
export const namespace = signal(localStorage.getItem(NAMESPACE_KEY) ?? '');

function readLocation(): void {
  batch(() => {
    url.value = new URL(location.href);
    const asked = url.value.searchParams.get('namespace');
    if (asked !== null) namespace.value = asked === ALL ? '' : asked;
  });
}

/** Shows another address of the console. `replace` (default false) adds no entry to the history. */
export function navigate(href: string, { replace = false } = {}): void {
  const next = new URL(href, location.href);
  if (siteOf(next.pathname) !== site) return void location.assign(next);
  if (replace || next.href === location.href) {
    history.replaceState(null, '', href);
  } else history.pushState(null, '', href);
  readLocation();
}

/** The present address with these parameters changed. An empty one is removed. */
export function hrefWith(params: Readonly<Record<string, string>>): string {
  const next = new URL(location.href);
  for (const [name, value] of Object.entries(params)) {
    if (value === '') next.searchParams.delete(name);
    else next.searchParams.set(name, value);
  }
  return next.pathname + next.search + next.hash;
}

function setParam(name: string, value: string): void {
  navigate(hrefWith({ [name]: value }), { replace: true });
}

/** A parameter of the address, empty if absent, and the function that sets it. */
export function useParam(name: string): [string, (value: string) => void] {
  return [url.value.searchParams.get(name) ?? '', (value) => setParam(name, value)];
}

/** Chooses a namespace, or all with the empty string, for this and later visits. */
export function chooseNamespace(name: string): void {
  localStorage.setItem(NAMESPACE_KEY, name);
  setParam('namespace', name || ALL);
}

/** Follows the history's buttons, and plain clicks on any link into the console. */
export function startRouter(): void {
  // An OpenID login returns to the hub's page, and then restores the previous URL. If that is a
  // site's URL, reload, since `site` is fixed when the page loads.
  if (siteOf(location.pathname) !== site) location.reload();
  readLocation();
  addEventListener('popstate', readLocation);
  document.addEventListener('click', (event) => {
    const link = event.target instanceof Element ? event.target.closest('a[href]') : null;
    const modified = event.ctrlKey || event.metaKey || event.shiftKey || event.altKey;
    if (link === null || modified || event.defaultPrevented) return;
    const href = link.getAttribute('href') ?? '';
    if (!href.startsWith(ROOT) || link.hasAttribute('target')) return;
    event.preventDefault();
    navigate(href);
  });
}
