// The meaning of host names and ports in a simulation.
import { isIP } from 'node:net';
import { SimulationError } from '../failures';
import type { Machine } from '../machine';

export const REDIS_PORT = 6379;
const CLUSTER_PORTS = [REDIS_PORT, 2379, 2073, 8081];
/** From a port of `kahuna local` to its node's index and simulated port. Each node adds 10. */
const LOCAL_PORTS = new Map(
  [0, 1, 2].flatMap((index) =>
    CLUSTER_PORTS.map(
      (port) => [(port === REDIS_PORT ? 2074 : port) + 10 * index, { index, port }] as const,
    ),
  ),
).set(REDIS_PORT, { index: 0, port: REDIS_PORT });
const LOCAL_NAMES = ['localhost', '127.0.0.1', '::1', '0.0.0.0', '::', '::ffff:127.0.0.1'];
const NAME = /^([\w.-]+|\[[\da-f:]+\])(:\d{1,5})?$/i;

export interface Address {
  host: string;
  port: number;
}

/** The arguments of a refusal. */
export function unknownHost({ host, port }: Address): [what: string, advice: string] {
  const isUsual = LOCAL_PORTS.has(port);
  const option = isUsual ? `['${host}']` : `{ '${host}:${port}': 'localhost:${REDIS_PORT}' }`;
  return [
    `opens a real socket to ${host}:${port}`,
    `if that is the store, pass { hosts: ${option} }, and start a server inside the test for another service`,
  ];
}

const normalize = (name: string) => name.toLowerCase().replace(/[[\]]/g, '');

export const isRedisPort = (port: number) => LOCAL_PORTS.get(port)?.port === REDIS_PORT;

export class Hosts {
  /** From HOST or HOST:PORT to either. */
  private readonly aliases = new Map<string, string>();

  constructor(option: unknown = []) {
    const pairs = Array.isArray(option)
      ? option.map((name) => [name, 'localhost'])
      : option instanceof Map
        ? [...option]
        : Object.entries(option ?? {});
    if (
      typeof option !== 'object' ||
      !pairs.flat().every((each) => typeof each === 'string' && NAME.test(each))
    )
      throw new SimulationError(
        "hosts is a list such as ['redis'], or a map such as { 'cache:6380': 'localhost:6379' }",
      );
    for (const [name, target] of pairs) this.aliases.set(normalize(name), target);
  }

  /** Each HOST:PORT that stands for the Redis port. */
  get redisAliases(): string[] {
    return [...this.aliases]
      .filter(([, target]) => target.endsWith(`:${REDIS_PORT}`))
      .map(([name]) => name);
  }

  /** Applies the aliases. All names of the caller's own machine become 'localhost'. */
  translate(machine: Machine, { host, port }: Address): Address {
    const known =
      isIP(host) && this.names(machine).find((each) => this.ipOf(machine, each) === host);
    const name = known || normalize(host);
    const names = LOCAL_NAMES.includes(name) ? LOCAL_NAMES : [name];
    const keys = [...names.map((each) => `${each}:${port}`), ...names];
    const alias = keys.map((each) => this.aliases.get(each)).find(Boolean);
    const [, target = name, suffix = `:${port}`] = NAME.exec(alias ?? '') ?? [];
    const isLocal = LOCAL_NAMES.includes(normalize(target));
    return { host: isLocal ? 'localhost' : normalize(target), port: Number(suffix.slice(1)) };
  }

  /** Returns NODE:PORT if the address means the cluster. */
  nodeAt(machine: Machine, address: Address): string | undefined {
    const [{ host, port }, { nodes }] = [this.translate(machine, address), machine.kernel];
    if (nodes.includes(host)) return `${host}:${port}`;
    const target = LOCAL_PORTS.get(port);
    if (host !== 'localhost' || !target) return undefined;
    // The first node's ports are the defaults, so they spread the processes over all nodes.
    const index = target.index || Math.max(machine.number - 1, 0);
    return `${nodes[index % nodes.length]}:${target.port}`;
  }

  /** Known names get addresses of 198.18.0.0/15, which is reserved for tests. */
  ipOf(machine: Machine, name: string): string | undefined {
    if (isIP(name)) return name;
    if (normalize(name) === 'localhost') return '127.0.0.1';
    const number = this.names(machine).indexOf(normalize(name)) + 1;
    return number > 0 ? `198.18.${number >> 8}.${number & 255}` : undefined;
  }

  private names({ kernel }: Machine): string[] {
    const aliases = [...this.aliases.keys()].map((each) => each.replace(/:\d+$/, ''));
    const processes = [...kernel.machines.values()].map((each) => normalize(each.name));
    return [...kernel.nodes, ...aliases, ...processes];
  }
}
