/** Requests to an OpenID Connect provider. */

import { request as httpsRequest } from 'node:https';

export type OpenIdProvider = {
  /** `https://...`, exactly as in the claim `iss`. */
  readonly issuerUrl: string;
  /**
   * URL of the discovery document. Default: `.well-known/openid-configuration` below the issuer.
   */
  readonly discoveryUrl?: string;
  /** CA certificate of the provider, PEM. Default: the system's CAs. */
  readonly authorityPem?: string;
};

/** A provider, and the client ID that the console uses to log users in at that provider. */
export type OpenIdOptions = OpenIdProvider & { readonly clientId: string };

const FETCH_MS = 10_000;
const DOCUMENT_BYTES_MAX = 1024 * 1024;

/** Fetches the provider's metadata. Rejects if it is that of another issuer. */
export async function discoverProvider(options: OpenIdProvider): Promise<Record<string, unknown>> {
  const { issuerUrl, discoveryUrl, authorityPem } = options;
  const place = discoveryUrl ?? `${issuerUrl.replace(/\/$/, '')}/.well-known/openid-configuration`;
  const document = (await (await fetchFrom(place, authorityPem)).json()) as Record<string, unknown>;
  if (document['issuer'] !== issuerUrl) throw new Error(`${place} is not about ${issuerUrl}`);
  return document;
}

/**
 * Fetches a document over HTTPS, trusting `authorityPem` if given; with `form`, by POST. Rejects
 * unless the answer is 200.
 */
export function fetchFrom(
  url: string,
  authorityPem: string | undefined,
  form?: URLSearchParams,
): Promise<Response> {
  return new Promise((resolve, reject) => {
    const trust = authorityPem === undefined ? {} : { ca: authorityPem };
    const post = form && {
      method: 'POST',
      headers: { 'content-type': 'application/x-www-form-urlencoded' },
    };
    const request = httpsRequest(url, { ...trust, ...post, timeout: FETCH_MS }, (response) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      response.on('data', (chunk: Buffer) => {
        bytes += chunk.length;
        if (bytes > DOCUMENT_BYTES_MAX) request.destroy(new Error(`${url} is too large`));
        else chunks.push(chunk);
      });
      response.on('error', reject);
      response.on('end', () => {
        if (response.statusCode === 200) resolve(new Response(Buffer.concat(chunks)));
        else reject(new Error(`${url} answered ${response.statusCode}`));
      });
    });
    request.on('timeout', () => request.destroy(new Error(`${url} did not answer in time`)));
    request.on('error', reject);
    request.end(form?.toString());
  });
}
