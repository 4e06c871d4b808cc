/** Hands bytes to the browser's downloads. */

/** Long enough for the download to begin. */
const URL_LIFE_MS = 60_000;

/**
 * Downloads `content` as a file. The type application/octet-stream keeps the browser from ever
 * rendering it as a page of this origin.
 */
export function saveFile(name: string, content: Blob): void {
  const href = URL.createObjectURL(new Blob([content], { type: 'application/octet-stream' }));
  Object.assign(document.createElement('a'), { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), URL_LIFE_MS);
}
