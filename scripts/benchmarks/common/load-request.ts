/** What the load generator's clients for HTTP/1.1 and HTTP/2 send, and to which server. */

export type LoadTarget = {
  readonly host: string;
  readonly port: number;
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
};

export type LoadRequest = {
  readonly method: string;
  readonly path: string;
  readonly contentType?: string;
  /** Default application/json. */
  readonly accept?: string;
  readonly body?: string;
  /** The user to impersonate. HTTP/1.1 only. */
  readonly user?: string;
};
