/** Starts the console. The session starts before the router, since the URL may contain a login. */

import './ui/theme.css';
import './ui/base.css';
import './ui/controls.css';
import './ui/feedback.css';
import { render } from 'preact';
import { onWarning } from './api/request.ts';
import { Login, session, startSession } from './session/index.ts';
import { Frame } from './shell/frame.tsx';
import { startRouter } from './ui/location.ts';
import { toast } from './ui/toast.tsx';

function Console() {
  const user = session.value?.user.name;
  return user === undefined ? <Login /> : <Frame key={user} />;
}

onWarning((text) => toast(text, 'warning'));
void startSession().then(() => {
  startRouter();
  render(<Console />, document.body);
});
