/**
 * What an add-on offers to the settings of a server. addons/settings-parts.ts lists these parts.
 *
 * The command line loads them for its help, so they must not import the server.
 */

import type { Settings } from './setting.ts';

/** The settings of an add-on. Each method gets the checked values of all settings, and declares
 * the type of those that it reads. */
export interface SettingsPart<Table extends Settings = Settings> {
  /** Where the help and the reference page show the settings: a heading of the add-on's own, or
   * `Monitoring`. */
  readonly heading: string;
  readonly settings: Table;
  /** The settings for security that all servers should share (settings-summary.ts). */
  readonly switches?: readonly string[];
  /** More addresses at which the server serves clients, by the flag that gives them. */
  listeners?(values: object): Readonly<Record<string, readonly string[]>>;
  /** Those of these addresses at which all accounts of the machine are served by default. */
  forAnyAccount?(values: object): readonly string[];
  /** Errors in combinations of the settings. */
  validate?(values: object): readonly string[];
  /** What the settings let unauthenticated clients do, one line; null: nothing. */
  openness?(values: object): string | null;
}
