// Remembers which endpoint leads which positions. A wrong route costs a hop, never an answer.
//
// The client uses only its endpoints, since the addresses that nodes advertise may be out of reach.
import { bucketOf, bucketStart, positionOf } from './positions';
import { Kind } from './protocol';
import type { Route } from './schema';

const AVOIDED_MS = 5000; // other nodes may name a failed leader for a while
const OF_ANY_NODE = new Set([Kind.Timestamp, Kind.Hold, Kind.List, Kind.Watch, Kind.Script]);

function reaches(route: Route | undefined, position: Buffer): route is Route {
  return route !== undefined && (route.end.length === 0 || position.compare(route.end) < 0);
}

export class Routes {
  /** Ascending, without overlaps. */
  private routes: Route[] = [];
  /** Of the endpoints that have answered. */
  private readonly nodes = new Map<string, bigint>();
  private readonly avoidedUntil = new Map<string, number>();

  constructor(
    private readonly endpoints: string[],
    private readonly ephemeral: boolean,
  ) {}

  onConnected(endpoint: string, node: bigint): void {
    this.nodes.set(endpoint, node);
  }

  onFailure(endpoint: string, now: number): void {
    this.avoidedUntil.set(endpoint, now + AVOIDED_MS);
    // The next leader sends no route with its own answers, so the old routes would stay.
    const node = this.nodes.get(endpoint);
    this.routes = this.routes.filter(
      (each) => each.leader !== node && `${each.address}` !== endpoint,
    );
  }

  /** The next endpoint, if possible one that has not failed lately. */
  following(endpoint: string, now: number): string {
    const at = this.endpoints.indexOf(endpoint);
    const others = [...this.endpoints.slice(at + 1), ...this.endpoints.slice(0, at)];
    return others.find((each) => this.isUsable(each, now)) ?? others[0] ?? endpoint;
  }

  learn(route: Route): void {
    if (this.endpoints.length === 1 || route.start.length === 0) return;
    let first = this.after(route.start);
    if (reaches(this.routes[first - 1], route.start)) first--;
    let end = first;
    while (this.routes[end] && reaches(route, this.routes[end]!.start)) end++;
    this.routes.splice(first, end - first, route);
  }

  find(kind: Kind, key: Buffer | undefined, now: number): string | undefined {
    if (this.routes.length === 0 || !key || OF_ANY_NODE.has(kind)) return undefined;
    let position: Buffer;
    if (kind === Kind.Range) position = bucketStart(key);
    else position = this.ephemeral ? bucketStart(bucketOf(key)) : positionOf(key);
    const route = this.routes[this.after(position) - 1];
    if (!reaches(route, position) || !route.leader) return undefined;
    const usable = this.endpoints.filter((each) => this.isUsable(each, now));
    return (
      usable.find((each) => this.nodes.get(each) === route.leader || each === `${route.address}`) ??
      // An endpoint may name its node in another way. Its handshake shows that.
      usable.find((each) => !this.nodes.has(each))
    );
  }

  private isUsable(endpoint: string, now: number): boolean {
    return (this.avoidedUntil.get(endpoint) ?? now) <= now;
  }

  /** The index of the first route that starts behind the position. */
  private after(position: Buffer): number {
    let [low, high] = [0, this.routes.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.routes[middle]!.start.compare(position) <= 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
