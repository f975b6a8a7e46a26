// The console. Test runners forward it with real timers, so it runs outside of the simulation.
import { outside } from '../machine';
import { isReloading } from '../modules/test-file';
import { intercept } from './intercept';

export function substituteOutput(): void {
  // The code before simulate() has printed its lines once already.
  for (const key of ['log', 'info', 'debug', 'warn', 'error', 'dir', 'table', 'trace'])
    intercept(console, key, ({ machine, original }) =>
      isReloading(machine.kernel) ? undefined : outside(original),
    );
}
