/**
 * Mutants of entities: a call and its calls count together, once and in order, and no answer is
 * stale or shows what is undone. The generated worlds must find most of them.
 */

import type { Mutant } from './mutant.ts';

const killer = { file: 'sim/scenarios/entity-worlds.long.test.ts', test: 'money is kept' };
const controls = 'unit/addons/entities/controls.test.ts';
const folder = 'src/addons/entities';

export const entityMutants: readonly Mutant[] = [
  {
    name: 'entity-send-loses-its-trace',
    file: `${folder}/inbox.ts`,
    from: 'retryAt: at, trace }',
    to: 'retryAt: at }',
    killer: { file: 'unit/addons/entities/telemetry.test.ts', test: 'one trace has a call' },
    why: 'a send that has failed once leaves the trace of its sender',
  },
  {
    name: 'entity-forgets-its-results',
    file: `${folder}/caller-queue.ts`,
    from: 'request.isInDoubt && request.once === null ? null : []',
    to: '[]',
    killer,
    why: 'a call that is repeated after a crash counts twice',
  },
  {
    name: 'entity-forgets-the-earlier-calls-of-a-commit',
    file: `${folder}/remembered.ts`,
    from: 'return [...earlier, [call, { result }]];',
    to: 'return [[call, { result }]];',
    killer,
    why: 'of the calls that have shared a commit, all but the last count twice',
  },
  {
    name: 'entity-writes-without-a-fence',
    file: `${folder}/shard-store.ts`,
    from: 'const all = [this.fence, ...conditions];',
    to: 'const all = changes.length > 0 ? conditions : [this.fence, ...conditions];',
    killer,
    why: 'a former owner overwrites the calls that the new one has acknowledged',
  },
  {
    name: 'entity-read-by-a-former-owner',
    file: `${folder}/shard-store.ts`,
    from: 'const all = [this.fence, ...conditions];',
    to: 'const all = changes.length > 0 ? [this.fence, ...conditions] : conditions;',
    killer,
    why: 'a read goes back behind an acknowledged call',
  },
  {
    name: 'entity-keeps-a-failed-change',
    file: `${folder}/activation.ts`,
    from: "if (!('result' in outcome) || run.draft.wasCleared) this.unload();",
    to: 'if (run.draft.wasCleared) this.unload();',
    killer,
    why: 'the next call stores what a method has changed before it threw',
  },
  {
    name: 'entity-runs-an-overtaken-request',
    file: `${folder}/host.ts`,
    from: ' || !this.#isLatest(given)',
    to: '',
    killer,
    why: 'a delayed request counts a second time, or after its caller got an error',
  },
  {
    name: 'entity-hold-ends-without-its-guard',
    file: `${folder}/hold.ts`,
    from: "if (state === 'unknown') await entity.shard.changeGuard();",
    to: '',
    killer,
    why: 'a late commit overwrites the calls that the entity has served meanwhile',
  },
  {
    name: 'entity-commit-in-doubt-told-as-undone',
    file: `${folder}/outermost.ts`,
    from: "mayBeStored(final) ? 'unknown' : 'undone'",
    to: "'undone'",
    killer,
    why: 'a held entity forgets a step that is stored',
  },
  {
    name: 'entity-steps-form-no-chain',
    file: `${folder}/branch.ts`,
    from: "if (step.after !== this.#known[held.address]) this.runAgain('serially');",
    to: '',
    killer,
    why: 'of two parallel branches that write one entity, one is lost',
  },
  {
    name: 'entity-builds-on-an-unknown-step',
    file: `${folder}/hold.ts`,
    from: 'const kept = this.steps.findIndex(({ id }) => id === step) + 1;',
    to: 'const kept = this.steps.findIndex(({ id }) => id === step) + 1 || this.steps.length;',
    killer,
    why: 'the write of a call that has timed out, or whose caller has thrown, is stored later',
  },
  {
    name: 'entity-commit-lacks-the-fences-of-its-steps',
    file: `${folder}/branch.ts`,
    from: '[fence ?? [], step?.guard ?? []]',
    to: '[step?.guard ?? []]',
    killer,
    why: 'the step of a former owner overwrites the calls that the new one has acknowledged',
  },
  {
    name: 'entity-error-shows-the-step-of-a-former-owner',
    file: `${folder}/outermost.ts`,
    from: 'return { changes: [], conditions };',
    to: 'return { changes: [], conditions: [] };',
    // The worlds rarely let a method throw just when a callee has lost its shard.
    killer: { file: 'unit/addons/entities/transactions.test.ts', test: 'an error is not told' },
    why: 'a method throws because of a state that an acknowledged call has replaced',
  },
  {
    name: 'entity-serves-others-while-held',
    file: `${folder}/entity-lock.ts`,
    from: 'waiter.transaction !== this.#holder',
    to: 'waiter.transaction && waiter.transaction !== this.#holder',
    killer,
    why: 'a caller sees a write that is later undone',
  },
  {
    name: 'entity-commits-after-a-failed-commit',
    file: `${folder}/output-gate.ts`,
    from: '    this.isBroken = true;\n',
    to: '',
    killer,
    why: 'a run that has built on a failed commit stores its writes too',
  },
  {
    name: 'entity-send-overtakes-a-failed-one',
    file: `${folder}/inbox.ts`,
    from: "if (!('result' in done.outcome)) break;",
    to: "if (!('result' in done.outcome)) continue;",
    killer,
    why: 'the sends of one entity run out of order',
  },
  {
    name: 'entity-reloaded-while-held',
    file: `${folder}/view/controls.ts`,
    from: '  lock.use(await entity.lock.take());\n',
    to: '',
    killer,
    why: 'an entity forgets the steps of a transaction, which are stored all the same',
  },
  {
    name: 'entity-reloaded-before-its-commit',
    file: `${folder}/view/controls.ts`,
    from: '  await entity.settle();\n',
    to: '',
    killer: { file: controls, test: 'loses no write that is on its way' },
    why: 'the next call reads a storage that lacks a write, and overwrites that write',
  },
  {
    name: 'entity-rung-beside-its-sends',
    file: `${folder}/view/controls.ts`,
    from: '  using _timers = await entity.timers.take();\n',
    to: '',
    killer,
    why: 'a send that its host has read already runs a second time',
  },
  {
    name: 'entity-deleted-after-a-refusal',
    file: `${folder}/view/controls.ts`,
    from: '!isLate && entity.shard.isOpen',
    to: 'entity.shard.isOpen',
    killer: { file: controls, test: 'waits for the transaction that holds' },
    why: 'an entity is deleted after its operator was told that nothing was done',
  },
];
