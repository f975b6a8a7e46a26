// The charts of the last hour, from the samples of all members.
import {
  Chart,
  Legend,
  LinearScale,
  LineController,
  LineElement,
  PointElement,
  Tooltip,
} from 'chart.js';
import { bytes, count, element, time } from './dom';
import { added, between, percentile, sum, type Figures, type Interval } from './status';

Chart.register(Legend, LinearScale, LineController, LineElement, PointElement, Tooltip);

const kStepMs = 10_000,
  kHourMs = 3_600_000,
  kSpanMinMs = 300_000;
const kColors = [
  '#2f7ed8',
  '#c4660b',
  '#268a5d',
  '#a64fc4',
  '#c2415a',
  '#6f7d1c',
  '#12869a',
  '#8a6d3b',
];
export function colorAt(place: number): string {
  return kColors[place] ?? `hsl(${(place * 137) % 360} 55% ${32 + (place % 3) * 7}%)`;
}

// For each node its last sample of every step, the oldest first.
const samples = new Map<string, Map<number, Figures>>();
export function addSample(node: string, sample: Figures): void {
  const steps = samples.get(node) ?? new Map<number, Figures>();
  const { at_ms, boot, requests, sync_latencies, store_bytes, journal_bytes } = sample;
  samples.set(
    node,
    steps.set(Math.floor(at_ms / kStepMs), {
      at_ms,
      boot,
      requests,
      sync_latencies,
      store_bytes,
      journal_bytes,
    }),
  );
  for (const [step, old] of steps) if (old.at_ms < at_ms - kHourMs) steps.delete(step);
}

interface Step {
  intervals: Interval[];
  disks: Figures[];
}
// A node's interval covers all steps since its sample before, so a timer's drift leaves no hole.
function steps(): [number, Step][] {
  const all = new Map<number, Step>();
  for (const ofNode of samples.values()) {
    const sorted = [...ofNode].sort((a, b) => a[0] - b[0]);
    sorted.forEach(([last, sample], i) => {
      const interval = between(sorted[i - 1]?.[1], sample);
      for (let step = interval ? sorted[i - 1][0] + 1 : last; step <= last; ++step) {
        const its = all.get(step) ?? { intervals: [], disks: [] };
        all.set(step, its);
        its.disks.push(sample);
        if (interval) its.intervals.push(interval);
      }
    });
  }
  return [...all].sort((a, b) => a[0] - b[0]);
}

type Point = { x: number; y: number };
type Line = [name: string, value: (step: Step) => number | undefined];
const charts = new Map<string, Chart<'line', Point[]>>();

function clock(ms: number): string {
  return new Date(ms).toLocaleTimeString([], {
    hour: '2-digit',
    minute: '2-digit',
    hourCycle: 'h23',
  });
}

function draw(
  id: string,
  all: [number, Step][],
  lines: Line[],
  print: (value: number) => string,
): void {
  const chart =
    charts.get(id) ??
    new Chart<'line', Point[]>(element(id) as HTMLCanvasElement, {
      type: 'line',
      data: { datasets: [] },
    });
  charts.set(id, chart);
  const style = getComputedStyle(document.body),
    color = style.getPropertyValue('--soft');
  const grid = { color: style.getPropertyValue('--line'), drawBorder: false };
  const end = (all[all.length - 1]?.[0] ?? 0) * kStepMs,
    begin = Math.min((all[0]?.[0] ?? 0) * kStepMs, end - kSpanMinMs);
  const hidden = new Set(
    chart.data.datasets.filter((_, i) => !chart.isDatasetVisible(i)).map((each) => each.label),
  );
  chart.data.datasets = lines.map(([label, value], i) => {
    const data = all.map(([step, its]) => ({ x: step * kStepMs, y: value(its) ?? NaN }));
    // A point without neighbours has no line.
    const pointRadius = data.map((_, at) =>
      Number.isNaN(data[at - 1]?.y ?? NaN) && Number.isNaN(data[at + 1]?.y ?? NaN) ? 2 : 0,
    );
    return {
      label,
      data,
      pointRadius,
      hidden: hidden.has(label),
      borderWidth: 2,
      borderColor: colorAt(i),
      backgroundColor: colorAt(i),
    };
  });
  // Sizes read best in powers of two.
  const top = Math.max(
    4,
    ...chart.data.datasets.flatMap((each) => each.data.map((point) => point.y || 0)),
  );
  const stepSize = id === 'disks' ? 2 ** Math.ceil(Math.log2(top / 4)) : undefined;
  chart.options = {
    animation: false,
    maintainAspectRatio: false,
    interaction: { mode: 'index', intersect: false },
    scales: {
      x: {
        type: 'linear',
        min: begin,
        max: end,
        grid: { display: false },
        ticks: {
          color,
          stepSize: 60_000,
          maxTicksLimit: 7,
          maxRotation: 0,
          includeBounds: false,
          callback: (ms) => clock(Number(ms)),
        },
      },
      y: {
        beginAtZero: true,
        grid,
        ticks: { color, maxTicksLimit: 5, stepSize, callback: (value) => print(Number(value)) },
      },
    },
    plugins: {
      legend: { position: 'bottom', labels: { color, boxWidth: 10, boxHeight: 10 } },
      tooltip: {
        callbacks: {
          title: (items) => new Date(items[0].parsed.x).toLocaleTimeString(),
          label: (item) => `${item.dataset.label}: ${print(item.parsed.y)}`,
        },
      },
    },
  };
  chart.update();
}

export function drawCharts(bounds: number[]): void {
  const all = steps();
  const protocols = [
    ...new Set(all.flatMap(([, step]) => step.intervals.flatMap((each) => [...each.rates.keys()]))),
  ].sort();
  draw(
    'rates',
    all,
    protocols.map((name) => [
      name,
      (step) =>
        step.intervals.length > 0
          ? sum(step.intervals.map((each) => each.rates.get(name) ?? 0))
          : undefined,
    ]),
    count,
  );
  const percentiles = (field: 'latencies' | 'syncs'): Line[] =>
    (
      [
        ['median', 0.5],
        ['99th percentile', 0.99],
      ] as const
    ).map(([name, part]) => [
      name,
      (step) => percentile(added(step.intervals.map((each) => each[field])), bounds, part),
    ]);
  draw('latencies', all, percentiles('latencies'), time);
  draw('syncs', all, percentiles('syncs'), time);
  draw(
    'disks',
    all,
    [
      ['stores', (step) => sum(step.disks.map((each) => each.store_bytes))],
      ['journals', (step) => sum(step.disks.map((each) => each.journal_bytes))],
    ],
    (value) => bytes(Math.round(value)),
  );
}
