// The wall clock and the monotonic clocks.
import os from 'node:os';
import { performance } from 'node:perf_hooks';
import { context, Machine } from '../machine';
import { intercept, substitute, substituteValue, Untyped } from './intercept';

// Simulated readings lie after the real ones that a module has taken at its import.
const PROCESS_AGE_MS = 30 * 86_400_000;
const SYSTEM_AGE_NS = 3650n * 86_400_000_000_000n;
const SECOND_NS = 1_000_000_000n;

const processMs = (machine: Machine) => PROCESS_AGE_MS + machine.monotonicNs / 1e6;
const systemNs = (machine: Machine) => SYSTEM_AGE_NS + BigInt(machine.monotonicNs);

function substituteDate(): void {
  substitute(Date, 'now', (machine) => machine.wallMs);
  globalThis.Date = Date.prototype.constructor = new Proxy(Date, {
    apply: (real) => new real(real.now()).toString(),
    construct: (real, args, kind) =>
      Reflect.construct(real, args.length === 0 && context.getStore() ? [real.now()] : args, kind),
  });
  const formats = Intl.DateTimeFormat.prototype;
  intercept(formats, 'formatToParts', ({ machine, args, original }) => {
    args[0] ??= machine.wallMs;
    return original();
  });
  const bindFormat = Object.getOwnPropertyDescriptor(formats, 'format')?.get;
  Object.defineProperty(formats, 'format', {
    get() {
      const format = bindFormat?.call(this);
      return (date = context.getStore()?.wallMs) => format(date);
    },
  });
}

function substituteTemporal(): void {
  const { Temporal } = globalThis as Untyped;
  if (!Temporal) return; // Node.js can be built without it
  const instant = (machine: Machine) => Temporal.Instant.fromEpochMilliseconds(machine.wallMs);
  const zoned = (machine: Machine, zone = Temporal.Now.timeZoneId()) =>
    instant(machine).toZonedDateTimeISO(zone);
  substitute(Temporal.Now, 'instant', instant);
  substitute(Temporal.Now, 'zonedDateTimeISO', zoned);
  for (const kind of ['DateTime', 'Date', 'Time'])
    substitute(Temporal.Now, `plain${kind}ISO`, (machine, zone) =>
      zoned(machine, zone)[`toPlain${kind}`](),
    );
}

export function substituteClocks(): void {
  substituteDate();
  substituteTemporal();
  substitute(performance, 'now', processMs);
  substituteValue(performance, 'timeOrigin', (machine) => machine.wallMs - processMs(machine));
  intercept(performance, 'mark', ({ machine, args, original }) => {
    args[1] = { startTime: processMs(machine), ...args[1] };
    return original();
  });
  intercept(performance, 'measure', ({ machine, args, original }) => {
    const [, start = 0, end = processMs(machine)] = args;
    if (typeof start !== 'object') args.splice(1, 2, { start, end });
    else if (start.duration === undefined) args[1] = { end, ...start };
    return original();
  });
  substitute(process, 'uptime', (machine) => processMs(machine) / 1000);
  substitute(os, 'uptime', (machine) => Number(systemNs(machine)) / 1e9);
  substitute(process.hrtime, 'bigint', systemNs);
  substitute(process, 'hrtime', (machine, [seconds, nanos] = [0, 0]) => {
    const ns = systemNs(machine) - BigInt(seconds) * SECOND_NS - BigInt(nanos);
    return [Number(ns / SECOND_NS), Number(ns % SECOND_NS)];
  });
}
