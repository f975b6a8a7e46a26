// Kahuna's own client in a simulation.
import type { Dispatcher } from '../../dispatcher';
// eslint-disable-next-line @typescript-eslint/no-require-imports -- `import *` is read-only
import settings = require('../../options');
import { NODE } from '../../runtime';
import { context, local, Machine, outside } from '../machine';
import { unknownHost } from '../network/hosts';
import { substitute, Untyped } from './intercept';
import { randomBytes } from './random';
import { TLS } from './refusals';

const { dispatcherFor } = settings;

/** Each process that uses a client gets connections of its own, wherever the client was made. */
function sharedDispatcher(options: settings.ClientOptions): Dispatcher {
  const real = outside(() => dispatcherFor(options));
  const simulated = local(({ kernel }: Machine) => {
    const endpoints = options.endpoints ?? kernel.nodes.map((node) => `${node}:2073`);
    return dispatcherFor({ ...options, endpoints });
  });
  const creator = context.getStore();
  return new Proxy(real, {
    get(_, key) {
      const machine = context.getStore() ?? creator;
      const dispatcher = machine ? simulated(machine) : real;
      const member = Reflect.get(dispatcher, key);
      if (typeof member !== 'function') return member;
      return (...args: unknown[]) => context.run(machine, () => member.apply(dispatcher, args));
    },
  });
}

export function substituteClient(): void {
  (settings as Untyped).dispatcherFor = sharedDispatcher;
  substitute(NODE, 'randomBytes', randomBytes);
  substitute(NODE, 'processName', (machine) => machine.name);
  substitute(NODE, 'setTimer', (machine, ms, task, keepsAlive) => {
    const timer = machine.setTimer(ms, task, !keepsAlive);
    return () => machine.timers.delete(timer);
  });
  substitute(NODE, 'connect', (machine, address, tls, events) => {
    const { kernel } = machine;
    if (tls) throw kernel.refuse(...TLS);
    const node = kernel.hosts.nodeAt(machine, address);
    if (!node) throw kernel.refuse(...unknownHost(address));
    return machine.connect(node, events);
  });
}
