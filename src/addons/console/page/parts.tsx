/**
 * The small components that several views share.
 */

import type { ComponentChildren, ComponentProps, VNode } from 'preact';
import { utf8Text } from '../../../core/base/text/byte-text.ts';
import type { MissingServer } from '../../../proto/generated/json/quorate/v1/quorate.ts';
import { go, hrefWith, type Params, useRoute } from './route.ts';
import {
  type Failure,
  type Live,
  outage,
  Shown,
  useIsCurrent,
  useLive,
  useShown,
} from './server.ts';
import { sentence, shown, textOf } from './text.ts';

/** The meaning that the colour of a badge or a dot conveys. */
export type Tone = 'good' | 'warn' | 'bad' | 'plain' | 'accent';

interface Parent {
  readonly children?: ComponentChildren;
}

/** The open dialog; null: none. The dialog keeps the data that the operator saw when it was
 * opened. */
export const dialog = new Shown<VNode | null>(null);

/** Whether this console may change anything. */
export function useMayWrite(): boolean {
  return useLive('getOverview').value?.mayWrite === true;
}

/** Explains why the buttons of a view are disabled, if they are. */
export function ReadOnlyNote(): VNode | null {
  if (useLive('getOverview').value?.mayWrite !== false) return null;
  return (
    <p class="note">
      This console is read-only. To allow changes, start the server with{' '}
      <code>--console write</code>.
    </p>
  );
}

/** The title of a view, and a line about it. */
export function Headline({ title, children }: Parent & { readonly title: string }): VNode {
  return (
    <div class="headline">
      <h1>{title}</h1>
      <p>{children}</p>
    </div>
  );
}

/** The links to the first and the next page of a list, whose position is in a URL parameter. */
export function Pages(props: { param: keyof Params; next: string | null; noun: string }) {
  const { param, next, noun } = props;
  const isLater = Boolean(useRoute().params[param]);
  if (!isLater && next === null) return null;
  return (
    <div class="buttons">
      {isLater && <a href={hrefWith({ [param]: '' })}>First {noun}</a>}
      {next !== null && <a href={hrefWith({ [param]: next })}>Next {noun}</a>}
    </div>
  );
}

/** A button that submits no form. */
export function Button(props: ComponentProps<'button'>): VNode {
  return <button type="button" {...props} />;
}

/** A button that opens the dialog of a change. The button is disabled if the console is
 * read-only. */
export function Opens({ dialog: its, ...props }: ComponentProps<'button'> & { dialog: VNode }) {
  const isDisabled = !useMayWrite() || props.disabled === true;
  return <Button {...props} disabled={isDisabled} onClick={() => dialog.set(its)} />;
}

/** A small coloured label for a state, such as "alive". */
export function Badge({ tone = 'plain', children }: Parent & { readonly tone?: Tone }): VNode {
  return <span class={`badge ${tone}`}>{children}</span>;
}

/** The badge of a member's health. While the page's server is gone, it speaks of the past. */
export function Health({ tone, children: word }: { tone: Tone; children: string }): VNode {
  const isKnown = useShown(outage) === null;
  return isKnown ? <Badge tone={tone}>{word}</Badge> : <Badge>last known: {word}</Badge>;
}

/** A part of a view, with its title and its controls. */
export function Card(
  props: Parent & { readonly title: string; readonly aside?: ComponentChildren },
) {
  return (
    <section class="card">
      <div class="card-head">
        <h2>{props.title}</h2>
        {props.aside}
      </div>
      {props.children}
    </section>
  );
}

/** A message that is shown in place of a list without rows. */
export function Empty({ children }: Parent): VNode {
  return <p class="empty">{children}</p>;
}

/**
 * The message in place of a list without rows. It says that nothing exists only if the whole list
 * was asked for and searched.
 * @param props.children the sentence for that case
 * @param props.page the URL parameter with the position of the list's page
 * @param props.hasMore whether a part of the list was not searched
 */
export function NoRows(props: Parent & { noun: string; page: keyof Params; hasMore?: boolean }) {
  const { noun, page, hasMore = false } = props;
  const { params } = useRoute();
  if (hasMore || params[page]) return <Empty>This page has no {noun}, but others may.</Empty>;
  if (!params.q) return <Empty>{props.children}</Empty>;
  return (
    <Empty>
      No {noun} match “{shown(params.q)}”. <a href={hrefWith({ q: '' })}>Show all</a>
    </Empty>
  );
}

/** Shows the message of an error as an alert. */
export function Problem({ error }: { readonly error: Pick<Failure, 'message'> }): VNode {
  return (
    <p class="note bad" role="alert">
      {sentence(error.message)}
    </p>
  );
}

/** Shows each sentence as a warning. */
export function Warnings({ of }: { readonly of: readonly string[] }) {
  return of.map((text) => (
    <p key={text} class="note warn">
      {text}
    </p>
  ));
}

/** Names the members whose part of an answer is missing. */
export function MissingServers(props: { readonly of: readonly MissingServer[] }): VNode | null {
  if (props.of.length === 0) return null;
  const names = props.of.map(({ server, reason }) => `${server} (${reason})`);
  return <p class="note">Not included: {names.join(', ')}.</p>;
}

/** Renders a query's response with `children` once it has arrived. Until then it shows "Loading…",
 * or the query's error. It says so if the response lags behind the data. */
export function Answer<T>(props: { to: Live<T>; children: (value: T) => ComponentChildren }) {
  const { value, error, lag } = props.to;
  if (error !== undefined) return <Problem error={error} />;
  if (value === undefined) return <p class="empty late">Loading…</p>;
  return (
    <>
      {props.children(value)}
      {lag && <small>{lag}</small>}
    </>
  );
}

/** Says that the page shows the past, while its server gets no writes. */
export function LastKnown(): VNode | null {
  const cluster = useLive('getOverview').value;
  if (!cluster?.oldBecause) return null;
  return (
    <p class="note warn">
      {cluster.status.self.name} {cluster.oldBecause}, so its data may be out of date. Locks and
      leases may have ended.
    </p>
  );
}

/** Shows something that is true only of the present, such as the time that a lease has left.
 * @param props.otherwise is shown instead while the page has only the last known state */
export function Now({ children, otherwise }: Parent & { readonly otherwise: string }) {
  return useIsCurrent() ? children : <Badge tone="warn">{otherwise}</Badge>;
}

/** A table that scrolls sideways on a narrow screen, except for a last column of actions. Headings
 * that end in `>` are for numbers. */
export function Table(props: {
  readonly label: string;
  readonly heads: readonly string[];
  /** Shown instead of a table without rows. @default nothing */
  readonly empty?: string;
  readonly children: readonly VNode[];
}) {
  if (props.children.length === 0) return props.empty && <Empty>{props.empty}</Empty>;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it
    <section class="scroll" tabIndex={0} aria-label={props.label}>
      <table class={props.heads.at(-1)?.startsWith('Action') ? 'with-actions' : ''}>
        <thead>
          <tr>
            {props.heads.map((head) => (
              <th key={head} scope="col" class={head.endsWith('>') ? 'number' : ''}>
                {head.replace(/>$/, '')}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{props.children}</tbody>
      </table>
    </section>
  );
}

/** Shows a list of labelled values. Entries whose value is null are left out. */
export function Facts({ of }: { readonly of: Readonly<Record<string, ComponentChildren>> }) {
  const facts = Object.entries(of).filter(([, value]) => value !== null);
  return (
    <dl class="facts">
      {facts.map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/**
 * A row of buttons to choose one of a few options.
 * @param props.options the label of each option, by its value
 */
export function Choice<T extends string>(props: {
  readonly label: string;
  readonly options: Readonly<Record<T, string>>;
  readonly value: NoInfer<T>;
  readonly choose: (value: NoInfer<T>) => void;
}): VNode {
  const { options, value, choose } = props;
  return (
    <fieldset class="choice" aria-label={props.label}>
      {(Object.keys(options) as T[]).map((one) => (
        <Button key={one} aria-pressed={one === value} onClick={() => choose(one)}>
          {options[one]}
        </Button>
      ))}
    </fieldset>
  );
}

/** A search field. Its text is kept in a URL parameter, `q` by default. Typing there returns the
 * view's lists to their first pages. */
export function SearchField(props: { label: string; param?: keyof Params }) {
  const { label, param = 'q' } = props;
  const firstPages = param === 'q' ? { from: '', shards: '' } : {};
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      {...verbatim}
      value={textOf(useRoute().params[param] ?? '') ?? ''}
      onInput={(event) =>
        go({ [param]: utf8Text(event.currentTarget.value), ...firstPages }, false)
      }
    />
  );
}

/**
 * Shows a list, and beside it the item that is chosen. A narrow screen shows only one of the two.
 * @param props.none the URL parameters with which no item is chosen
 */
export function Split(props: Parent & { noun: string; list: VNode; none: Params }): VNode {
  const { noun, children: chosen } = props;
  return (
    <div class={`split of-${noun} ${chosen ? 'chosen' : ''}`}>
      {props.list}
      <section class="card panel" aria-label={`Chosen ${noun}`}>
        <a class="back" href={hrefWith(props.none)}>
          ← Back to the list
        </a>
        {chosen || (
          <Empty>
            Choose {/^[aeiou]/.test(noun) ? 'an' : 'a'} {noun} to see it.
          </Empty>
        )}
      </section>
    </div>
  );
}

/** The attributes that keep a browser from correcting what is typed into a field. */
export const verbatim = { spellcheck: false, autocapitalize: 'off', autocorrect: 'off' } as const;

/** A text field with its label. It says what becomes of spaces at the ends of its text. */
export function Field(props: {
  readonly label: string;
  readonly value: string;
  readonly change: (value: string) => void;
  /** Whether the text is used without these spaces. @default false */
  readonly isTrimmed?: boolean;
}): VNode {
  const { label, value } = props;
  const fate = props.isTrimmed ? 'left out' : 'kept';
  return (
    <>
      <label class="field">
        {label}
        <input
          class="mono"
          {...verbatim}
          value={value}
          onInput={(event) => props.change(event.currentTarget.value)}
        />
      </label>
      {value !== value.trim() && (
        <p class="note warn">This begins or ends with a space, which is {fate}.</p>
      )}
    </>
  );
}

/** Has the browser save a file. */
export function download(url: string, name = ''): void {
  Object.assign(document.createElement('a'), { href: url, download: name }).click();
}
