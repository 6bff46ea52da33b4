/**
 * The web console: its frame, its navigation, its sign-in page and its keyboard shortcuts. The
 * views are in files of their own.
 *
 * Invariant: stored data only ever becomes text in the page, never markup.
 */

import { render, type VNode } from 'preact';
import { useEffect, useErrorBoundary } from 'preact/hooks';
import { ActionsView } from './actions-view.tsx';
import { ClusterPage, Findings, levelOf } from './cluster-view.tsx';
import { dropNotices, Notices, notify } from './confirm.tsx';
import { dropDrafts, hasDrafts, mayDiscard, OtherDrafts } from './drafts.tsx';
import { FleetView } from './fleet-view.tsx';
import { KeysView } from './keys-view.tsx';
import { LoadView } from './load-view.tsx';
import { LocksView } from './locks-view.tsx';
import { Badge, Button, dialog, LastKnown, Problem, verbatim } from './parts.tsx';
import { href, useRoute } from './route.ts';
import {
  type Failure,
  follow,
  needed,
  type Overview,
  outage,
  Shown,
  session,
  sessionChanged,
  signIn,
  signOut,
  useLive,
  useShown,
} from './server.ts';
import { forgetWrites } from './stored.ts';
import { StreamsView } from './streams-view.tsx';
import { sentence } from './text.ts';
import { ThemeButton } from './theme.tsx';
import { TimelineView } from './timeline-view.tsx';
import { TopView } from './top-view.tsx';
import { UsersView } from './users-view.tsx';

/** The console's views. Each has its title, which in lower case is also its address, its component,
 * and the SVG path of its icon. */
const views = [
  [
    'Cluster',
    ClusterPage,
    'M10 2.5a2 2 0 1 0 0 4 2 2 0 0 0 0-4M4 13a2 2 0 1 0 0 4 2 2 0 0 0 0-4m12 0a2 2 0 1 0 0 4 2 2 0 0 0 0-4M9 6.5 5 13m6-6.5 4 6.5m-9 2h8',
  ],
  ['Timeline', TimelineView, 'M10 2.5a7.5 7.5 0 1 0 0 15 7.5 7.5 0 0 0 0-15M10 6v4l3 2'],
  ['Keys', KeysView, 'M6.5 10a3.5 3.5 0 1 0 0 7 3.5 3.5 0 0 0 0-7M9 11l7.5-7.5M14 6l2.5 2.5'],
  ['Streams', StreamsView, 'M3 5h14M3 10h14M3 15h8m3-2 2.5 2-2.5 2'],
  ['Locks', LocksView, 'M4.5 9h11v8h-11zM7 9V6a3 3 0 0 1 6 0v3'],
  ['Load', LoadView, 'M2 11h3.5L8 4l4 12 2.5-5H18'],
  [
    'Actions',
    ActionsView,
    'M3 6h8m4 0h2M3 14h2m4 0h8M13 4a2 2 0 1 0 0 4 2 2 0 0 0 0-4m-6 8a2 2 0 1 0 0 4 2 2 0 0 0 0-4',
  ],
  ['Users', UsersView, 'M10 3a3.25 3.25 0 1 0 0 6.5A3.25 3.25 0 0 0 10 3M3.5 17c.5-6 12.5-6 13 0'],
  ['Top', TopView, 'M3 4.5h14M3 10h9M3 15.5h4'],
  ['Fleet', FleetView, 'M3 3h5.5v5.5H3zm8.5 0H17v5.5h-5.5zM3 11.5h5.5V17H3zm8.5 0H17V17h-5.5z'],
] as const;

/** The key that opens each view. */
const digits = [...'1234567890'];

function Console(): VNode {
  const { view } = useRoute();
  const cluster = useLive('getOverview').value;
  const [failure, need] = [useShown(outage), useShown(needed)];
  const [title, View] = views.find(([one]) => one.toLowerCase() === view) ?? views[0];
  const server = cluster?.status.self.name;
  useEffect(() => {
    document.title = [title, server, 'Quorate'].filter(Boolean).join(' · ');
  }, [title, server]);
  const page = (
    <>
      <Sidebar current={title} cluster={cluster} isLive={failure === null} />
      <main class={failure === null ? '' : 'last-known'}>
        <div class="banners">
          {failure === null && cluster && (
            <Findings status={cluster.status} shows={(severity) => severity === 'outage'} />
          )}
          {failure === null ? <LastKnown /> : <Outage failure={failure} cluster={cluster} />}
        </div>
        <OtherDrafts />
        <Guard key={title}>
          <View />
        </Guard>
      </main>
      <Notices />
    </>
  );
  // The dialog is outside of the view, so that its input outlasts Back and a new sign-in.
  return (
    <>
      {need === null ? page : <SignIn needed={need} />}
      {useShown(dialog)}
    </>
  );
}

/** Why the last sign-in or sign-out has failed; null: it has not. */
const signInProblem = new Shown<Pick<Failure, 'message'> | null>(null);

/** The page for a user who must sign in. @param props.needed see `needed` in server.ts */
function SignIn({ needed }: { readonly needed: string }): VNode {
  const error = useShown(signInProblem);
  const submit = (event: Event): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const login = { name: String(form.get('name')), password: String(form.get('password')) };
    signInProblem.set(null);
    signIn('logIn', login).catch((failure) => signInProblem.set(failure));
  };
  const notRoot = needed === 'root' ? { message: 'this user does not have the role root' } : null;
  const problem = error ?? notRoot;
  return (
    <main class="sign-in card">
      <img src="/console/icon.svg" alt="" width="40" height="40" />
      <h1>Sign in to Quorate</h1>
      {problem && <Problem error={problem} />}
      {needed === 'nothing' ? (
        <p>You are signed out.</p>
      ) : needed === 'tls' ? (
        <p>
          The network could read your password. Start the server with <code>--tls</code> and use
          https, or open this page on the server's machine.
        </p>
      ) : needed === 'link' ? (
        <>
          <p>This cluster has a secret. Run this command, and open the link that it prints:</p>
          <pre>quorate console -t {location.host}</pre>
          <p class="muted">A link works once, within five minutes.</p>
        </>
      ) : (
        <form onSubmit={submit}>
          <p>Authentication is on. The console needs a user with the role root.</p>
          <label class="field">
            User
            <input {...verbatim} name="name" autocomplete="username" defaultValue="root" required />
          </label>
          <label class="field">
            Password
            <input name="password" type="password" autocomplete="current-password" required />
          </label>
          <button type="submit" class="primary">
            Sign in
          </button>
        </form>
      )}
    </main>
  );
}

/** An error boundary, so that an error in one view leaves the other views usable. */
function Guard({ children }: { readonly children: VNode }): VNode {
  const [error] = useErrorBoundary(reportError);
  return error ? <Problem error={{ message: `this view has failed: ${error}` }} /> : children;
}

function Sidebar(props: { current: string; cluster: Overview | undefined; isLive: boolean }) {
  const { current, cluster, isLive } = props;
  const { tone, word } = cluster && isLive ? levelOf(cluster.status) : offline;
  return (
    <header class="sidebar">
      <div class="brand">
        <img src="/console/icon.svg" alt="" width="26" height="26" />
        <strong>Quorate</strong>
      </div>
      <nav aria-label="Views">
        {views.map(([title, , icon], at) => (
          <a
            key={title}
            href={href(title.toLowerCase())}
            aria-current={title === current ? 'page' : undefined}
            aria-keyshortcuts={digits[at]}
          >
            <svg viewBox="0 0 20 20" aria-hidden="true">
              <path d={icon} />
            </svg>
            {title}
            <kbd>{digits[at]}</kbd>
          </a>
        ))}
      </nav>
      <div class="about">
        {(cluster || !isLive) && <Badge tone={tone}>{word}</Badge>}
        {cluster && (
          <p>
            As seen by <strong>{cluster.status.self.name}</strong>
            <br />
            {cluster.status.version}
            {cluster.mayWrite ? '' : ' · read-only'}
          </p>
        )}
        <div class="row">
          <ThemeButton />
          {session() !== null && <Button onClick={() => void leave()}>Sign out</Button>}
        </div>
      </div>
    </header>
  );
}

const offline = { tone: 'plain', word: 'Not connected' } as const;

function Outage({ failure, cluster }: { failure: Failure; cluster: Overview | undefined }) {
  const { members = [], self } = cluster?.status ?? {};
  const others = members.filter(({ name, health, addresses }) => {
    return name !== self?.name && health === 'alive' && addresses.length > 0;
  });
  return (
    <p class="note bad with-links" role="alert">
      {sentence(failure.message)} This page shows the last known state, and keeps trying.
      {others.length > 0 && ' Other servers:'}
      {others.slice(0, 6).map(({ name, addresses }) => (
        <a key={name} href={`${location.protocol}//${addresses[0]}/${location.hash}`}>
          {name}
        </a>
      ))}
    </p>
  );
}

/** Removes all that the user has typed or started. */
function forget(): void {
  dialog.set(null);
  dropDrafts();
  dropNotices();
  forgetWrites();
}

async function leave(): Promise<void> {
  if (hasDrafts() && !mayDiscard()) return;
  forget();
  const message = 'the server has not confirmed the sign-out yet. This page keeps trying';
  await signOut(() => signInProblem.set({ message }));
  signInProblem.set(null);
}

/** Handles keyboard shortcuts: a digit opens a view, and a slash focuses the view's search
 * field. */
function pressed(event: KeyboardEvent): void {
  const isTyping = (event.target as Element).matches(
    'input:not([type=checkbox]), textarea, select',
  );
  const isMeant = !isTyping && !event.ctrlKey && !event.metaKey && !event.altKey;
  if (!isMeant || document.querySelector('dialog[open], .editor') !== null) return;
  const view = views[digits.indexOf(event.key)];
  if (view !== undefined) location.hash = href(view[0].toLowerCase());
  if (event.key !== '/') return;
  event.preventDefault();
  document.querySelector<HTMLElement>('input[type=search]')?.focus();
}

/** Signs in with the token of a link, if the URL has a token. The token is taken out of the URL, so
 * that it is not in the browser's history. */
async function redeemLink(): Promise<void> {
  const [, token] = /^#token=([\w-]+)$/.exec(location.hash) ?? [];
  if (token === undefined) return;
  history.replaceState(null, '', '/');
  signInProblem.set(null);
  await signIn('signIn', { ticket: token }).catch((failure: Failure) => {
    signInProblem.set(failure);
    // A browser that is still signed in never shows the page with that problem.
    if (session() !== null) notify(failure, { text: sentence(failure.message), state: 'done' });
  });
}

addEventListener('keydown', pressed);
addEventListener('hashchange', () => void redeemLink());
addEventListener('storage', ({ key }) => {
  if (key !== 'session') return;
  if (session() === null) forget();
  sessionChanged();
});
await redeemLink();
render(<Console />, document.body.appendChild(document.createElement('div')));
// The event stream is opened at once, so that the server can answer while the browser draws the
// page.
void follow();
