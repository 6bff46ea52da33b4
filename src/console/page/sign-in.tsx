/**
 * The page for a user who must prove who they are.
 */

import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { Problem } from './parts.js';
import { type Failure, signInAsUser } from './server.js';

/** `needed` is what the server asks for: `link`, `login` or `root`. */
export function SignIn({ needed }: { readonly needed: string }): VNode {
  const [error, setError] = useState<Failure | null>(null);
  const submit = (event: Event): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    setError(null);
    signInAsUser(String(form.get('name')), String(form.get('password'))).catch(setError);
  };
  const notRoot = needed === 'root' ? { message: 'this user does not have the role root' } : null;
  const problem = error ?? notRoot;
  return (
    <main class="sign-in card">
      <img src="/console/icon.svg" alt="" width="40" height="40" />
      <h1>Sign in to Quorate</h1>
      {needed === 'link' ? (
        <>
          <p>This cluster has a secret. Run this command, and open the link that it prints:</p>
          <pre>quorate console -t {location.host} --secret-file FILE</pre>
          <p class="muted">A link works once, within five minutes.</p>
        </>
      ) : (
        <form onSubmit={submit}>
          <p>Authentication is on. The console needs a user with the role root.</p>
          <label class="field">
            User
            <input name="name" autocomplete="username" defaultValue="root" required />
          </label>
          <label class="field">
            Password
            <input name="password" type="password" autocomplete="current-password" required />
          </label>
          {problem && <Problem error={problem} />}
          <button type="submit" class="primary">
            Sign in
          </button>
        </form>
      )}
    </main>
  );
}
