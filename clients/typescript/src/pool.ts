// One connection to each endpoint, and the search for a spare when one falls silent.
// clients/README.md has the rules.
import { Connection, Overtaken } from './connection';
import type { Runtime } from './runtime';

const SPARES_MAX = 5; // of one silence
const MOVES_MAX = 3;
const MOVES_PERIOD_MS = 10_000;
const REDIAL_MS = 1000;

interface Owner {
  /** The pool changes it when the requests move to a spare. */
  endpoint: string;
  dial(endpoint: string): Connection;
}

const OWNERS = new FinalizationRegistry<WeakRef<Pool>>((pool) => {
  for (const each of pool.deref()?.all() ?? []) each.onClientCollected();
});

export class Pool {
  /** Weak, since open sockets keep the pool alive. Each call, hold and watch keeps the owner. */
  private readonly owner: WeakRef<Owner>;
  private readonly connections = new Map<string, Connection>();
  private retired: Connection[] = [];
  /** The times at which requests left a silent connection, the newest first. */
  private moves: number[] = [];

  constructor(
    private readonly runtime: Runtime,
    private readonly endpoints: string[],
    owner: Owner,
  ) {
    this.owner = new WeakRef(owner);
    OWNERS.register(owner, new WeakRef(this));
  }

  get(endpoint: string): Connection {
    return this.find(endpoint) ?? this.add(this.dial(endpoint));
  }

  /** A single endpoint may be a load balancer, which gives a new connection another node. */
  onRefusal(connection: Connection): void {
    if (this.endpoints.length > 1 || this.find(connection.endpoint) !== connection) return;
    if (this.runtime.now() - connection.openedAt < REDIAL_MS) return;
    this.connections.delete(connection.endpoint);
    this.retired = [...this.retired.filter((each) => !each.failure), connection];
    connection.retire();
  }

  all(): Connection[] {
    return [...this.connections.values(), ...this.retired];
  }

  /** Only a call needs a connection, so the owner is alive. */
  private dial(endpoint: string): Connection {
    return this.owner.deref()!.dial(endpoint);
  }

  private find(endpoint: string): Connection | undefined {
    const connection = this.connections.get(endpoint);
    return connection?.failure ? undefined : connection;
  }

  private add(connection: Connection): Connection {
    connection.onOverdue = () => this.search(connection);
    this.connections.set(connection.endpoint, connection);
    return connection;
  }

  private search(silent: Connection): void {
    const oldestMove = this.moves[MOVES_MAX - 1] ?? -Infinity;
    if (silent.hello && this.runtime.now() - oldestMove < MOVES_PERIOD_MS) return;
    const spare = [...silent.spares].find((each) => each.hello && !each.failure);
    if (spare) return this.move(silent, spare);
    if (silent.spares.size >= SPARES_MAX) return;
    const next = this.endpoints.indexOf(silent.endpoint) + 1 + silent.spares.size;
    silent.spares.add(this.dial(this.endpoints[next % this.endpoints.length]!));
  }

  private move(silent: Connection, spare: Connection): void {
    if (silent.hello) this.moves = [this.runtime.now(), ...this.moves].slice(0, MOVES_MAX);
    const present = this.find(spare.endpoint);
    if (!present || present === silent) silent.spares.delete(this.add(spare));
    this.owner.deref()!.endpoint = spare.endpoint;
    // A distant node may be the only one that serves, so its handshake goes on.
    if (silent.hello || present === silent) silent.close(new Overtaken());
    else silent.release(new Overtaken());
  }
}
