/** Declares which routes of the control socket the API serves too, and to whom. */

/** The prefix of the routes' paths in the API, as in `GET /skein/v1/commands/volumes`. */
export const REMOTE_ROUTES_PATH = '/skein/v1/commands';

/** A permission in all namespaces. */
export type Permission = {
  readonly verb: string;
  readonly group: string;
  readonly resource: string;
  readonly subresource?: string;
};

/**
 * The permissions that a user needs, by `METHOD /path` as in `ControlRoutes`. A route that is not
 * listed is served only on the control socket. List only routes that take and return JSON.
 */
export type RemoteAccess = Readonly<Record<string, readonly Permission[]>>;

/**
 * The permission for every route that writes. The node writes under its own identity, so admission
 * checks that depend on the user do not apply. A user with a narrower permission could use such a
 * route to gain a wider one.
 */
export const ADMINISTRATOR: readonly Permission[] = [{ verb: '*', group: '*', resource: '*' }];

/** For a route that only shows objects of these resources, such as `nodes` or `sites.skein.io`. */
export function mayList(...resources: readonly string[]): Permission[] {
  return resources.map((name) => {
    const [resource = '', ...group] = name.split('.');
    return { verb: 'list', group: group.join('.'), resource };
  });
}
