/** Refusals and warnings of the API, read from a Status body and from Warning headers. */

type Cause = { readonly field?: string; readonly reason?: string; readonly message?: string };

export type Status = {
  readonly code?: number;
  readonly reason?: string;
  readonly message?: string;
  readonly details?: { readonly causes?: readonly Cause[] };
};

/** Limits the message taken from a body that is not a Status, which may be a proxy's whole page. */
const TEXT_LENGTH_MAX = 500;

/**
 * An error response of the API. Network failures are TypeErrors instead, as `fetch` throws them.
 */
export class ApiError extends Error {
  readonly code: number;
  readonly reason: string;
  readonly causes: readonly Cause[];

  constructor({ code = 500, reason = '', message, details }: Status) {
    super(message || `The server answered with status ${code}.`);
    this.code = code;
    this.reason = reason;
    this.causes = details?.causes ?? [];
  }
}

/** The error of a response with this status code and body. */
export function errorOf(code: number, body: string): ApiError {
  try {
    const status = JSON.parse(body) as Status & { readonly kind?: string };
    if (status.kind === 'Status') return new ApiError({ ...status, code });
  } catch {
    // Not JSON: the text is the message.
  }
  return new ApiError({ code, message: body.trim().slice(0, TEXT_LENGTH_MAX) });
}

/** Whether the API answered with one of these status codes. */
export function hasCode(error: unknown, ...codes: readonly number[]): error is ApiError {
  return error instanceof ApiError && codes.includes(error.code);
}

/** Whether the same request may succeed later. */
export function isTransient(error: unknown): boolean {
  return !(error instanceof ApiError) || error.code === 429 || error.code >= 500;
}

/** Anything thrown, as an Error. */
export function asError(error: unknown): Error {
  return error instanceof Error ? error : new Error(String(error));
}

/** The text to show for anything thrown. */
export function messageOf(error: unknown): string {
  return asError(error).message;
}

/** The texts of Warning headers (RFC 7234, 5.5), which `fetch` joins with commas. */
export function warningsOf(header: string | null): string[] {
  return [...(header ?? '').matchAll(/299 \S+ "((?:[^"\\]|\\.)*)"/g)].map(([, text = '']) =>
    text.replace(/\\(.)/g, '$1'),
  );
}
