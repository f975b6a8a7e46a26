// The status of the members, and the rates between two of its samples.

export interface Requests {
  protocol: string;
  ok: number;
  conflict: number;
  refused: number;
  unavailable: number;
  unknown: number;
  latencies: number[];
}
export interface Partition {
  passing?: boolean;
  id: number;
  role: string;
  leader: string;
}
export interface Figures {
  at_ms: number;
  boot: number;
  requests: Requests[];
  sync_latencies: number[];
  store_bytes: number;
  journal_bytes: number;
}
export interface Condition {
  condition: string;
  scope: string;
  text: string;
  advice: string;
}
export interface Status extends Figures {
  name: string;
  node: string;
  serving: boolean;
  version: string;
  conditions: Condition[];
  disk_free_bytes?: number;
  disk_total_bytes?: number;
  cluster: string;
  members: { name: string; address: string; state: string }[];
  partitions: Partition[];
  cluster_partitions?: number;
  drained?: boolean;
}
export interface Summary {
  asked: string;
  bounds_us: number[];
  nodes: { name: string; error?: string; status?: Status }[];
}

export function added(all: number[][]): number[] {
  return (all.find((each) => each.length > 0) ?? []).map((_, i) =>
    all.reduce((sum, each) => sum + (each[i] ?? 0), 0),
  );
}
export function since(now: number[], before: number[] | undefined): number[] {
  return now.map((value, i) => Math.max(0, value - (before?.[i] ?? 0)));
}
// Between the bounds of a range, values count as spread evenly.
export function percentile(counts: number[], bounds: number[], part: number): number | undefined {
  const all = counts.reduce((sum, each) => sum + each, 0);
  if (all === 0) return undefined;
  let left = all * part;
  for (let i = 0; i < counts.length; ++i) {
    const from = i === 0 ? 0 : bounds[i - 1],
      to = bounds[i] ?? from;
    if (left <= counts[i]) return from + (to - from) * (left / counts[i]);
    left -= counts[i];
  }
  return bounds[bounds.length - 1];
}
export function answered(requests: Requests): number {
  return (
    requests.ok + requests.conflict + requests.refused + requests.unavailable + requests.unknown
  );
}

export function sum(values: number[]): number {
  return values.reduce((all, each) => all + each, 0);
}

// The work of one node between two samples.
export interface Interval {
  rates: Map<string, number>; // requests a second, by protocol
  latencies: number[];
  syncs: number[];
}
// Undefined after a restart, which resets all counters.
export function between(before: Figures | undefined, now: Figures): Interval | undefined {
  if (!before || before.boot !== now.boot || now.at_ms <= before.at_ms) return undefined;
  const rates = new Map<string, number>(),
    latencies: number[][] = [];
  for (const requests of now.requests) {
    const earlier = before.requests.find((each) => each.protocol === requests.protocol);
    rates.set(
      requests.protocol,
      (Math.max(0, answered(requests) - (earlier ? answered(earlier) : 0)) * 1000) /
        (now.at_ms - before.at_ms),
    );
    latencies.push(since(requests.latencies, earlier?.latencies));
  }
  return {
    rates,
    latencies: added(latencies),
    syncs: since(now.sync_latencies, before.sync_latencies),
  };
}

export function alarms(summary: Summary): string[] {
  const all: string[] = [];
  const led = new Set<number>(),
    shown = new Set<string>();
  for (const node of summary.nodes) {
    if (!node.status) {
      all.push(`${node.name} does not answer: ${node.error ?? 'no reason is known'}`);
      continue;
    }
    for (const { condition, scope, text, advice } of node.status.conditions) {
      if (scope === 'node') all.push(`${node.name}: ${text}; ${advice}`);
      else if (!shown.has(condition)) all.push(`Cluster: ${text}; ${advice}`);
      shown.add(condition);
    }
    for (const partition of node.status.partitions)
      if (partition.role === 'leader') led.add(partition.id);
  }
  const known = new Set(
    summary.nodes
      .flatMap((node) => node.status?.partitions ?? [])
      .filter((each) => !each.passing || each.role === 'leader')
      .map((each) => each.id),
  );
  const lost = [...known].filter((id) => !led.has(id));
  if (lost.length > 0) all.push(`Partitions without a leader: ${lost.join(', ')}`);
  const unseen =
    Math.max(0, ...summary.nodes.map((node) => node.status?.cluster_partitions ?? 0)) - known.size;
  if (unseen > 0 && summary.nodes.some((node) => !node.status))
    all.push(`Partitions on no member that answers: ${unseen}`);
  return all;
}
