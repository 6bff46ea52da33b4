/**
 * The traces and the metrics of entities, with OpenTelemetry's SDK and without one.
 */

import { AsyncLocalStorage } from 'node:async_hooks';
import * as otel from '@opentelemetry/api';
import * as core from '@opentelemetry/core';
import * as sdk from '@opentelemetry/sdk-trace';
import { test } from 'uvu';
import * as assert from 'uvu/assert';
import type { Request } from '../../../../src/addons/entities/protocol.ts';
import { errorOf } from '../../../support/caught-errors.ts';
import { counters, type Script } from './counters.ts';

/** Registers an SDK for traces, as a program does. @returns its finished spans */
function startTraces(): sdk.ReadableSpan[] {
  const spans: sdk.ReadableSpan[] = [];
  const processor = Object.assign(new sdk.NoopSpanProcessor(), {
    onEnd: (span: sdk.ReadableSpan) => void spans.push(span),
  });
  const storage = new AsyncLocalStorage<otel.Context>();
  const manager: otel.ContextManager = {
    active: () => storage.getStore() ?? otel.ROOT_CONTEXT,
    with: (context, code, self, ...given) => storage.run(context, () => code.apply(self, given)),
    bind: (_, target) => target,
    enable: () => manager,
    disable: () => manager,
  };
  const propagators = [new core.W3CTraceContextPropagator(), new core.W3CBaggagePropagator()];
  otel.context.setGlobalContextManager(manager);
  otel.propagation.setGlobalPropagator(new core.CompositePropagator({ propagators }));
  otel.trace.setGlobalTracerProvider(new sdk.TracerProvider({ spanProcessors: [processor] }));
  return spans;
}

function inSpan<Result>(name: string, code: () => Promise<Result>): Promise<Result> {
  return otel.trace
    .getTracer('test')
    .startActiveSpan(name, (span) => code().finally(() => span.end()));
}

/** Each span as the way from the root of its trace, sorted. */
function pathsOf(spans: readonly sdk.ReadableSpan[]): string[] {
  const byId = new Map(spans.map((span) => [span.spanContext().spanId, span]));
  const pathOf = ({ name, attributes, parentSpanContext, status }: sdk.ReadableSpan): string => {
    const parent = byId.get(parentSpanContext?.spanId ?? '');
    const error = status.code === otel.SpanStatusCode.ERROR && attributes['error.type'];
    const own = [name, attributes['quorate.entity.id'], error].filter(Boolean).join(' ');
    return parent === undefined ? own : `${pathOf(parent)} > ${own}`;
  };
  return spans.map(pathOf).sort();
}

test.after.each(() => {
  for (const api of [otel.context, otel.propagation, otel.trace, otel.metrics]) api.disable();
});

test('one trace has a call, its nested calls, and its sends with their repeats', async () => {
  let mails = 0;
  const scripts: Record<string, Script> = {
    async checkout(_, { send }, all) {
      await all.get('account').add(1);
      send(all.get('mail'), { delayMillis: 5000 }).run('mail');
    },
    mail() {
      if (++mails === 1) throw new Error('no answer');
      return inSpan('smtp', async () => {});
    },
  };
  const { clock, all, a } = await counters(scripts);
  const spans = startTraces();
  await clock.until(inSpan('request', () => all.get('order').run('checkout')));
  await clock.until(a.sleep(10_000));
  const checkout = 'request > counters/run order';
  assert.equal(pathsOf(spans), [
    'request',
    checkout,
    `${checkout} > counters/add account`,
    `${checkout} > counters/run mail`,
    `${checkout} > counters/run mail > smtp`,
    `${checkout} > counters/run mail HANDLER_FAILED`,
  ]);
});

test('calls that travel together keep their own traces, and an alarm begins one', async () => {
  const spans = startTraces();
  const scripts: Record<string, Script> = { later: (_, { setAlarm }) => setAlarm(100) };
  const { clock, all, a } = await inSpan('start', () => counters(scripts, { alarm: () => {} }));
  spans.length = 0;
  const counter = all.get('1');
  const traced = [inSpan('one', () => counter.add(1)), inSpan('two', () => counter.run('later'))];
  await clock.until(Promise.all([...traced, counter.read()]));
  await clock.until(a.sleep(2000));
  assert.equal(pathsOf(spans), [
    'counters/(alarm) 1',
    'counters/read 1',
    'one',
    'one > counters/add 1',
    'two',
    'two > counters/run 1',
  ]);
  assert.is(spans.find(({ name }) => name.includes('alarm'))?.parentSpanContext, undefined);
});

test('baggage reaches a method, unless it is too large', async () => {
  const spans = startTraces();
  const baggage = () => otel.propagation.getActiveBaggage()?.getEntry('a')?.value.length;
  const { clock, all } = await counters({ baggage });
  const callWith = (length: number) => {
    const entry = { value: 'x'.repeat(length) };
    const given = otel.propagation.createBaggage({ a: entry, b: entry });
    const context = otel.propagation.setBaggage(otel.ROOT_CONTEXT, given);
    return otel.context.with(context, () => inSpan('request', () => all.get('1').run('baggage')));
  };
  spans.length = 0;
  assert.equal(await clock.until(Promise.all([callWith(5), callWith(4090)])), [5, undefined]);
  assert.is(pathsOf(spans).filter((path) => path.startsWith('request >')).length, 2);
});

test('without an SDK, a request has no context', async () => {
  const { stage, clock, all } = await counters();
  const requests: Request[] = [];
  stage.way = (request) => requests.push(request) && {};
  await clock.until(all.get('1').add(1));
  assert.equal(
    requests.map((request) => 'trace' in request),
    [false],
  );
});

test('a host measures each method, and all that it lacks as one', async () => {
  const scripts: Record<string, Script> = {
    slow: () => a.sleep(300),
    calls: (_, __, all) => all.get('2').run('slow'),
    throws: () => Promise.reject(new Error('no')),
  };
  const { clock, all, a } = await counters(scripts);
  const recorded: string[] = [];
  const record = (seconds: number, attributes: object) =>
    recorded.push(`${Object.values(attributes).join(' ')} ${seconds.toFixed(1)}`);
  const meter = { createHistogram: () => ({ record }) };
  otel.metrics.setGlobalMeterProvider({ getMeter: () => meter as never });
  const counter = all.get('1');
  await clock.until(counter.run('calls'));
  await clock.until(errorOf(counter.run('throws')));
  for (const name of ['x', 'y']) await clock.until(errorOf(Reflect.get(counter, name)()));
  assert.equal(recorded, [
    'counters run 0.3',
    'counters run 0.3',
    'counters run HANDLER_FAILED 0.0',
    'counters (unknown) NOT_FOUND 0.0',
    'counters (unknown) NOT_FOUND 0.0',
  ]);
  const { methods } = a.all.metrics();
  const counts = Object.entries(methods).map(([name, { callsTotal, errorsTotal, millisTotal }]) =>
    [name, callsTotal, errorsTotal, Math.floor(millisTotal / 300)].join(' '),
  );
  assert.equal(counts, ['read 1 0 0', 'run 3 1 2', '(unknown) 2 2 0']);
  assert.equal(all.metrics().methods, {});
});

test.run();
