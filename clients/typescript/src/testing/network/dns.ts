// Name resolution. It knows localhost, the nodes, the processes and the option `hosts`.
import dns from 'node:dns';
import { isIP } from 'node:net';
import type { Machine } from '../machine';
import { substitute, Untyped } from '../substitutes/intercept';

/** Returns the result of the promise form of the function `key`. */
function answer(machine: Machine, key: string, name: string, options?: Untyped): Untyped {
  const { kernel } = machine;
  if (!/^(lookup|resolve4?)$/.test(key) || (typeof options === 'string' && options !== 'A'))
    throw kernel.refuse(`calls dns.${key}()`, 'only IPv4 addresses are simulated');
  const address = kernel.hosts.ipOf(machine, name);
  if (!address)
    throw kernel.refuse(
      `resolves the name ${name}`,
      `if that is the store, pass { hosts: ['${name}'] }`,
    );
  if (key !== 'lookup') return [options?.ttl ? { address, ttl: 60 } : address];
  const found = { address, family: isIP(address) };
  return options?.all ? [found] : found;
}

export function substituteDns(): void {
  for (const key of Object.keys(dns).filter((each) => /^(lookup|resolve|reverse)/.test(each))) {
    for (const owner of [dns.promises, dns.promises.Resolver.prototype])
      substitute(owner, key, async (machine, name, options) => answer(machine, key, name, options));
    for (const owner of [dns, dns.Resolver.prototype])
      substitute(owner, key, (machine, name, ...rest) => {
        const [callback, found] = [rest.pop(), answer(machine, key, name, rest[0])];
        process.nextTick(
          callback,
          null,
          ...(Array.isArray(found) ? [found] : Object.values(found)),
        );
      });
  }
}
