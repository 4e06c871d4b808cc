/** Tells the user that the console has lost its node, and which node it now uses. */

import { left, otherServers } from './failover.ts';
import { moveToServer } from './logins.ts';
import { home, server } from './state.ts';
import './session.css';

const LINKS_MAX = 5;

/** A live region that is empty while the console is at the node that it came from. */
export function ServerNotice() {
  return <div role="status">{server.value.state === 'searching' ? <Searching /> : <Moved />}</div>;
}

function Searching() {
  const others = otherServers().slice(0, LINKS_MAX);
  return (
    <p class="notice error failover">
      <span>
        <strong>{server.value.node} does not answer.</strong> What you see may be out of date.
        {others.length > 0 &&
          ' If another node is up, this browser may not trust it yet. Open it, and compare its fingerprint with that of "skein ui" there:'}
      </span>
      {others.map(({ origin, node }) => (
        <a key={origin} href={`${origin}/version`} target="_blank" rel="noreferrer">
          {node}
        </a>
      ))}
    </p>
  );
}

function Moved() {
  const { node, origin } = server.value;
  if (left.value === undefined) return null;
  const dismiss = () => {
    left.value = undefined;
  };
  // A failure starts the search for a server, which this notice then shows.
  const move = () => moveToServer().catch(() => {});
  return (
    <p class="notice warning failover">
      <span>
        {left.value.node} stopped answering. <strong>Now connected to {node}.</strong>
      </span>
      {origin !== home.origin && (
        <button type="button" class="button" onClick={move}>
          Reload from {node}
        </button>
      )}
      <button type="button" class="button quiet" onClick={dismiss}>
        Dismiss
      </button>
    </p>
  );
}
