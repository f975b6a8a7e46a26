// The tiles, the members and the partitions.
import { colorAt } from './charts';
import { bytes, cell, count, element, figures, make, row, time } from './dom';
import { report } from './requests';
import { added, between, percentile, sum, type Status, type Summary } from './status';

const kSquaresMax = 512,
  kBusiest = 8;
let before = new Map<string, Status>();
// The bytes and the requests a second of each partition.
let loads = new Map<number, [number, number]>();

export async function readLoads(): Promise<void> {
  // They are missing without a majority, or without the right to read all keys.
  const its = await report<{ partitions: [number, number, number][] }>('partitions').catch(
    () => undefined,
  );
  loads = new Map(its?.partitions.map(([id, size, rate]) => [id, [size, rate]]));
}

function showPartitions(statuses: Map<string, Status>, names: string[]): void {
  const leaders = new Map<number, string>();
  for (const [name, status] of statuses)
    for (const partition of status.partitions) {
      if (partition.role === 'leader') leaders.set(partition.id, name);
      else if (!partition.passing && !leaders.has(partition.id)) leaders.set(partition.id, '');
    }
  const colored = (leader: string, ...children: (Node | string)[]): HTMLElement => {
    const its = make('li', '', ...children);
    its.style.setProperty('--its', leader ? colorAt(names.indexOf(leader)) : '#6b7280');
    return its;
  };
  const all = [...leaders].sort((a, b) => a[0] - b[0]),
    label = (id: number): string => (id === 0 ? 'meta' : String(id));
  element('leaders').replaceChildren(
    ...[...names, '']
      .filter((name) => all.some(([, leader]) => leader === name))
      .map((name) =>
        colored(
          name,
          `${name ? `led by ${name}` : 'without a leader'}: ${all.filter(([, leader]) => leader === name).length}`,
        ),
      ),
  );
  element('partitions').replaceChildren(
    ...all.slice(0, kSquaresMax).map(([id, leader]) => {
      const load = loads.get(id),
        its = colored(leader, make('b', '', label(id)));
      if (load)
        its.append(
          make('span', '', bytes(load[0])),
          make('span', '', `${load[1].toLocaleString('en')}/s`),
        );
      its.title = `partition ${label(id)} ${leader ? `is led by ${leader}` : 'has no leader'}`;
      return its;
    }),
  );
  const busiest = [...loads]
    .sort((a, b) => b[1][1] - a[1][1] || b[1][0] - a[1][0])
    .slice(0, kBusiest);
  element('busiest').replaceChildren(
    ...(all.length <= kSquaresMax
      ? []
      : [
          make(
            'p',
            'hint',
            `These are the first ${kSquaresMax} of ${count(all.length)}. The busiest are:`,
          ),
          figures(
            ['Partition', 'Leader', 'Size', 'Requests a second'],
            busiest.map(([id, [size, rate]]) => [
              label(id),
              leaders.get(id) || 'none',
              bytes(size),
              count(rate),
            ]),
            '',
            2,
          ),
        ]),
  );
}

export function showOverview(summary: Summary): void {
  const statuses = new Map(
    summary.nodes.flatMap((node) => (node.status ? [[node.name, node.status] as const] : [])),
  );
  const intervals = new Map(
    [...statuses].map(([name, status]) => [name, between(before.get(name), status)]),
  );
  const known = [...intervals.values()].flatMap((each) => each ?? []),
    latencies = added(known.map((each) => each.latencies));
  const all = [...statuses.values()];
  before = statuses;
  element('serving').textContent =
    `${all.filter((status) => status.serving).length} of ${summary.nodes.length}`;
  element('rate').textContent =
    known.length > 0 ? count(sum(known.flatMap((each) => [...each.rates.values()]))) : '–';
  element('median').textContent = time(percentile(latencies, summary.bounds_us, 0.5));
  element('tail').textContent = time(percentile(latencies, summary.bounds_us, 0.99));
  element('stored').textContent = bytes(
    sum(all.map((each) => each.store_bytes + (each.journal_bytes ?? 0))),
  );

  const members = (statuses.get(summary.asked)?.members ?? []).filter(
    (member) => member.state !== 'removed',
  );
  element('members').replaceChildren(
    ...members.map((member) => {
      const status = statuses.get(member.name),
        interval = intervals.get(member.name);
      const state = status ? (status.serving ? 'serves' : 'starts') : 'does not answer';
      const leads = status?.partitions.filter((each) => each.role === 'leader').length;
      const numbers = [
        status && `${leads} of ${status.partitions.length}${status.drained ? ' (drained)' : ''}`,
        interval && count(sum([...interval.rates.values()])),
        interval && time(percentile(interval.syncs, summary.bounds_us, 0.99)),
        status && bytes(status.store_bytes),
        status && bytes(status.journal_bytes ?? 0),
        status?.disk_total_bytes ? bytes(status.disk_free_bytes ?? 0) : undefined,
      ];
      return row(
        cell(member.name),
        cell(member.state === 'learner' ? `${state}, learner` : state, status ? '' : 'problem'),
        cell(member.address),
        ...numbers.map((text) => cell(text ?? '–', 'number')),
        cell(status?.version ?? '–'),
      );
    }),
  );
  showPartitions(
    statuses,
    members.map((member) => member.name),
  );
}
