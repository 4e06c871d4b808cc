/**
 * The routing model: Ingresses and Gateway API objects with every reference resolved and every
 * value validated. Plain data. Its strings are users' text: a data plane treats them as data.
 */

/**
 * A port of an ingress Service, the LoadBalancer Service through which clients reach the proxies.
 */
export type Socket = {
  /** `<namespace>/<name>` of the Service. */
  readonly ingressService: string;
  /** The port that clients connect to. */
  readonly port: number;
} & (
  | { readonly protocol: 'HTTP'; readonly hosts: readonly VirtualHost[] }
  | {
      readonly protocol: 'TLS';
      /** Unique by name. A server name that none matches terminates with a self-signed certificate. */
      readonly serverNames: readonly ServerName[];
      /** For connections of mode `https`. */
      readonly hosts: readonly VirtualHost[];
    }
  | { readonly protocol: 'TCP'; readonly targets: readonly Target[] }
  | { readonly protocol: 'UDP'; readonly targets: readonly Target[] }
);

/**
 * A host name or wildcard in lower case. The forms, from the most specific to the least:
 * `example.com` matches exactly; `*.example.com` matches one more label; `.example.com` matches one
 * or more labels, and the longest such pattern wins; the empty text matches every name, and also a
 * request without a name.
 */
export type HostPattern = string;

/** The handling of TLS connections by their server name indication. */
export type ServerName = {
  readonly name: HostPattern;
  /** The Ingress or Gateway that it comes from, as `Rule.source`. Absent for a class's default. */
  readonly provider?: string;
} & (
  | {
      readonly mode: 'https';
      readonly certificates: readonly Certificate[];
      /** 421 for a request whose host belongs to another ServerName. Default false. */
      readonly strictHost?: boolean;
      /** Asks clients for a certificate. The filter `client-certificate` checks it. */
      readonly clientTrust?: ClientTrust;
    }
  | {
      /** Terminates TLS and forwards the bytes. */
      readonly mode: 'terminate';
      readonly certificates: readonly Certificate[];
      readonly targets: readonly Target[];
      /** Of the TLSRoute, as `Rule.source`. */
      readonly source?: string;
    }
  | { readonly mode: 'passthrough'; readonly targets: readonly Target[]; readonly source?: string }
);

/** A key with its chain, checked by `certificateOf`. */
export type Certificate = {
  /** A digest of `pem`, in hexadecimal. */
  readonly id: string;
  /** Encoded anew from the parsed Secret: the leaf, its chain, the key. */
  readonly pem: string;
  /** The leaf's DNS names, in lower case. */
  readonly names: readonly string[];
  /** `<namespace>/<name>` of the Secret. */
  readonly secret: string;
};

/** The CAs of clients' certificates, from `clientTrustOf`. */
export type ClientTrust = {
  /** A digest of the other fields, in hexadecimal. */
  readonly id: string;
  readonly pem: string;
  /** PEM. If present, every CA of a chain needs its list here. */
  readonly crl?: string;
  /** If true, the handshake fails for a client without a valid certificate. Default false. */
  readonly failsHandshake?: boolean;
};

/** Only the most specific host of a socket gets a request; without a matching rule that is a 404. */
export type VirtualHost = {
  readonly name: HostPattern;
  /** The first rule that matches applies. */
  readonly rules: readonly Rule[];
  /** The CAs for the server names that lead to this host. Only `withClientTrusts` reads it. */
  readonly clientTrust?: ClientTrust;
};

export type Rule = {
  /** `Ingress/<namespace>/<name>`, `HTTPRoute/<namespace>/<name>`: for logs and events. */
  readonly source: string;
  readonly path: PathMatch;
  /** All must hold. */
  readonly conditions: readonly Condition[];
  /** In this order; one that answers the request ends it. */
  readonly filters: readonly Filter[];
  readonly action: Action;
};

/** Matches the normalized path, without the query. */
export type PathMatch =
  | { readonly type: 'exact'; readonly value: string }
  /** By whole segments: `/a` matches `/a` and `/a/b`, not `/ab`. No trailing slash, but for `/`. */
  | { readonly type: 'prefix'; readonly value: string }
  /** By characters: `/a` matches `/ab`. */
  | { readonly type: 'begins'; readonly value: string }
  | Regex;

/** RE2 syntax, checked by `whyNoRegex`. It matches anywhere, unless it has anchors. */
export type Regex = { readonly type: 'regex'; readonly value: string };

export type Condition =
  | { readonly on: 'method'; readonly method: string }
  | {
      readonly on: 'header' | 'query' | 'cookie';
      /** A header's name is in lower case. */
      readonly name: string;
      readonly match: { readonly type: 'exact'; readonly value: string } | Regex;
    };

export type Action =
  /** Chooses by weight; 500 if all weights are 0. */
  | { readonly type: 'forward'; readonly targets: readonly Target[] }
  | {
      readonly type: 'redirect';
      readonly status: number;
      /** Scheme, hostname and path default to those of the request. The query is kept. */
      readonly scheme?: 'http' | 'https';
      readonly hostname?: string;
      /** Default: the scheme's own if `scheme` is set, otherwise the socket's. 80 and 443 are left out. */
      readonly port?: number;
      readonly path?: PathChange;
    }
  | {
      readonly type: 'redirect-to';
      readonly status: number;
      readonly location: Template;
      /** Appends the request's query, as a PathChange does. Default false. */
      readonly keepsQuery?: boolean;
    }
  /** Answers an HTTP-01 challenge with the path's last segment and the account's thumbprint. */
  | { readonly type: 'key-authorization'; readonly thumbprint: string }
  /** A gRPC request gets the corresponding gRPC status. */
  | { readonly type: 'respond'; readonly status: number };

export type Target = {
  readonly weight: number;
  /** Absent if the reference is invalid: its share gets 500, or a closed connection. */
  readonly backend?: Backend;
  /** If set, this target's share of the requests is redirected instead of going to a backend. */
  readonly redirect?: Extract<Action, { type: 'redirect' }>;
  /** Applied after the filters of the rule. */
  readonly filters?: readonly Filter[];
};

/** A port of a Service and how to talk to it. Without a ready endpoint requests get 503. */
export type Backend = {
  readonly namespace: string;
  readonly service: string;
  /** The `port` of the Service's port. */
  readonly port: number;
  /** A server outside the cluster, instead of the Service's endpoints. */
  readonly external?: {
    /** A DNS name or an IP address. */
    readonly name: string;
    readonly port: number;
    /** `<kind>/<namespace>/<name>` of the object that names it. */
    readonly source: string;
  };
  /** h2 without `tls` is HTTP/2 by prior knowledge. Default http1; ignored for streams. */
  readonly protocol?: 'http1' | 'h2';
  readonly tls?: BackendTls;
  /** Sends the client's address by the PROXY protocol, version 2. Default false. */
  readonly proxyProtocol?: boolean;
  /** Default round-robin. */
  readonly balance?: 'round-robin' | 'least-connections';
  /** Default 1 s; then another endpoint is tried. */
  readonly connectTimeoutMs?: number;
  /** Default: up to three more endpoints after a failed connect. */
  readonly retry?: Retry;
};

export type BackendTls = {
  /** Sent as SNI, and verified if there are `authorities`. */
  readonly serverName?: string;
  /** PEM from `authoritiesOf`, or the host's trust store. Absent: no verification. */
  readonly authorities?: { readonly pem: string } | 'system';
  /** Shown to a backend that asks for one. */
  readonly certificate?: Certificate;
  /** The only version to speak. Default: either. */
  readonly version?: 'TLSv1.2' | 'TLSv1.3';
};

export type Retry = {
  /** The number of tries after the first. */
  readonly attempts: number;
  /** Response statuses that cause a retry, as a failed connect does. A subset of RETRY_STATUSES. */
  readonly statuses: readonly number[];
  /** Whether to retry after a response timeout too. */
  readonly onTimeout: boolean;
};

/** The statuses after which HAProxy can retry. */
export const RETRY_STATUSES: readonly number[] = [401, 403, 404, 408, 425, 500, 501, 502, 503, 504];

/** Literal text, groups of the rule's path regex, and facts of the request. */
export type Template = readonly (
  | string
  | { readonly group: number }
  | { readonly variable: Variable }
  /** Empty if the request lacks it. A header's name is in lower case. */
  | { readonly field: 'header' | 'query' | 'cookie'; readonly name: string }
)[];

/**
 * `path` is normalized. `uri` is the path and query as sent, and `escapedUri` the same as a query's
 * value. `authority` is the Host header with its port; `queryMark` is `?` if there is a query.
 * `namespace` and `name` are those of `Rule.source`; `service` is that of the rule's first target.
 */
type Variable =
  | ('scheme' | 'host' | 'authority' | 'port' | 'method' | 'client')
  | ('namespace' | 'name' | 'service' | 'servicePort')
  | ('path' | 'queryMark' | 'query' | 'uri' | 'escapedUri');

export type PathChange =
  /** Replaces the matched prefix, as ReplacePrefixMatch does. */
  | { readonly type: 'prefix'; readonly value: string }
  /** A `?` in the literal text begins a query, to which the request's is appended, unless a `?` ends the text. */
  | { readonly type: 'full'; readonly value: Template };

/** Names are tokens in lower case, values are without control characters. */
export type HeaderChanges = {
  readonly set: readonly (readonly [name: string, value: string])[];
  readonly add: readonly (readonly [name: string, value: string])[];
  readonly remove: readonly string[];
};

/** A name in lower case. A value that comes out empty removes the header. */
export type HeaderTemplate = readonly [name: string, value: Template];

export type Filter =
  /**
   * Checks the connection's certificate, and replaces the headers `ssl-client-*`. 400 for a client
   * that is not admitted; 421 over a connection to a server name with another ClientTrust, or none.
   */
  | {
      readonly type: 'client-certificate';
      /** The id of a ClientTrust. */
      readonly trust: string;
      /**
       * Each value admits more clients than the one before. `any-issuer` still refuses a
       * certificate that has expired, for example.
       */
      readonly admits: 'verified' | 'verified-or-none' | 'any-issuer' | 'all';
      /** The intermediate CAs that a client may send. Default: any number. */
      readonly depthMax?: number;
      /** The client gets 403 unless this matches its certificate's subject, in RFC 2253 format. */
      readonly subject?: Regex;
      /** If set, a refused client is redirected (302) to this URL instead of getting 400. */
      readonly errorPage?: string;
      /** Passes the client's certificate to the backend in `ssl-client-cert`. Default false. */
      readonly passesCertificate?: boolean;
    }
  /** CIDRs. 403 for a client in `deny`, or outside a non-empty `allow`. */
  | {
      readonly type: 'sources';
      readonly allow: readonly string[];
      readonly deny: readonly string[];
      /**
       * If true, a client that passes this filter skips the later authentication filters, and those
       * filters decide on all other clients. Default false.
       */
      readonly suffices?: boolean;
    }
  /** Hashes of htpasswd. 401 without valid credentials. */
  | {
      readonly type: 'basic-auth';
      readonly realm: string;
      readonly users: readonly (readonly [name: string, hash: string])[];
      /** As for `sources`. */
      readonly suffices?: boolean;
    }
  /** Asks the backend with the request's headers: 2xx admits, 401 and 403 refuse, all else is 500. */
  | {
      readonly type: 'external-auth';
      readonly backend: Backend;
      readonly host: string;
      readonly uri: Template;
      /** Default GET. The request has no body. */
      readonly method?: string;
      /** Headers for the authentication request. They replace the client's and the proxy's. */
      readonly headers?: readonly HeaderTemplate[];
      /**
       * Headers to copy from the authentication response into the request. Values that the client
       * sent for them are removed.
       */
      readonly responseHeaders: readonly string[];
      /** Replaces 401 by a redirect, with the request's URL as a parameter. */
      readonly signIn?: Template;
      /** The name of that parameter. Default `rd`. */
      readonly signInParameter?: string;
    }
  /** For each client address and `Rule.source`, on each node. 503 beyond a limit. */
  | {
      readonly type: 'rate-limit';
      /** Leaky buckets: `requests` in `periodMs`, and `burst` more at once. */
      readonly rates: readonly {
        readonly requests: number;
        readonly periodMs: number;
        readonly burst: number;
      }[];
      /** The most requests that may be in progress at once. */
      readonly connections?: number;
      /** The CIDRs of clients to which no limit applies. */
      readonly exempt: readonly string[];
    }
  /** 413 for a larger body. */
  | { readonly type: 'body-limit'; readonly bytes: number }
  /** Answers preflight requests, and adds its headers to responses for allowed origins. */
  | {
      readonly type: 'cors';
      /** `*`, `null`, or `scheme://host[:port]`, where the host is a HostPattern. */
      readonly origins: readonly string[];
      /** `methods`, `headers` and `exposeHeaders` may contain `*`. */
      readonly methods: readonly string[];
      readonly headers: readonly string[];
      readonly exposeHeaders: readonly string[];
      readonly credentials: boolean;
      readonly maxAgeSeconds: number;
    }
  | ({ readonly type: 'request-headers' } & HeaderChanges)
  | { readonly type: 'request-header-template'; readonly header: HeaderTemplate }
  | ({ readonly type: 'response-headers' } & HeaderChanges)
  /** In a backend's response: replaces the start of Location and of Refresh's URL. */
  | { readonly type: 'rewrite-location'; readonly from: string; readonly to: Template }
  /** In a backend's Set-Cookie: replaces the whole Domain, or the start of the Path. */
  | {
      readonly type: 'rewrite-cookie';
      readonly attribute: 'domain' | 'path';
      readonly from: string;
      readonly to: string;
    }
  | { readonly type: 'rewrite-host'; readonly host: string }
  | { readonly type: 'rewrite-path'; readonly path: PathChange }
  /** Sends a copy of a share (0 to 1) of the requests, and ignores the response. */
  | { readonly type: 'mirror'; readonly backend: Backend; readonly share: number }
  /** Keeps a client at one target and endpoint while that is ready, whichever node it asks. */
  | {
      readonly type: 'affinity';
      readonly cookie: string;
      /** Cookie attributes, such as `Path=/`, `Max-Age=60` or `Secure`. */
      readonly attributes: readonly string[];
    }
  /** The longest silence of the backend; 504 before a response. 0: no limit. Default 60 s. */
  | { readonly type: 'timeout'; readonly ms: number };

/** ACME servers ask below this path, by plain HTTP (RFC 8555, 8.3). */
export const CHALLENGES = '/.well-known/acme-challenge';

/** `*.example.com` for `a.example.com`. */
export function wildcardOf(name: string): string {
  return name.replace(/^[^.]*/, '*');
}
