// Lets the promises of a process go on only in the process's own turns.
//
// A shared client settles a promise in the turn of the machine that owns its socket. Without this
// rule, a paused or crashed process would run on there.
import { context, Machine } from '../machine';
import { isOutage } from '../outages';
import { substituteValue, Untyped } from './intercept';

const { then } = Promise.prototype;

/** The rule costs time, and Kahuna's own client shares no socket. */
const isGated = ({ number, kernel }: Machine) => number !== 0 && kernel.usesNet;

function inOwnTurn(machine: Machine, reaction: unknown, isRejection = false): Untyped {
  if (typeof reaction !== 'function') return reaction;
  return (value: unknown) => {
    const { kernel, state } = machine;
    if (isRejection && typeof value === 'object') isOutage(value); // while its cause is known
    if (state === 'exited' || (state === 'running' && kernel.turn === machine))
      return reaction(value);
    const turn = new Promise<void>((resolve) => machine.post(resolve));
    return then.call(turn, () => reaction(value));
  };
}

export function substitutePromises(): void {
  // `await` skips then() if a promise's constructor is Promise itself.
  const alias = new Proxy(Promise, { get: (real, key) => Reflect.get(real, key) });
  substituteValue(Promise.prototype, 'constructor', (machine, real) =>
    isGated(machine) ? alias : real,
  );
  Promise.prototype.then = function (onValue, onError): Untyped {
    const machine = context.getStore();
    if (!machine || !isGated(machine)) return then.call(this, onValue, onError);
    return then.call(this, inOwnTurn(machine, onValue), inOwnTurn(machine, onError, true));
  };
}
