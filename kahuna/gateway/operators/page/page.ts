// The dashboard: asks one node every two seconds how all members are, and shows what has changed in between.

interface Requests {
  protocol: string;
  ok: number;
  conflict: number;
  refused: number;
  unavailable: number;
  unknown: number;
  latencies: number[];
}
interface Partition {
  passing?: boolean;
  id: number;
  role: string;
  leader: string;
}
interface Status {
  name: string;
  serving: boolean;
  disk_full: boolean;
  cluster: string;
  members: { name: string; address: string; state: string }[];
  partitions: Partition[];
  cluster_partitions?: number;
  drained?: boolean;
  damaged: { id: number; text: string }[];
  requests: Requests[];
  sync_latencies: number[];
  store_bytes: number;
}
interface Summary {
  asked: string;
  bounds_us: number[];
  nodes: { name: string; error?: string; status?: Status }[];
}
interface Point {
  at: number;
  rates: Map<string, number>;
  median?: number;
  tail?: number;
}

const kEvery = 2000, kKept = 150;
const kColors = ["#2f7ed8", "#d9730d", "#2e9e6b", "#a64fc4", "#c2415a", "#7a8a1f", "#1596a8", "#8a6d3b"];

function element(id: string): HTMLElement {
  return document.getElementById(id)!;
}
function cell(text: string, kind = ""): HTMLTableCellElement {
  const its = document.createElement("td");
  its.textContent = text;
  its.className = kind;
  return its;
}
function row(...cells: HTMLTableCellElement[]): HTMLTableRowElement {
  const its = document.createElement("tr");
  its.append(...cells);
  return its;
}

function count(value: number): string {
  return value < 10 && value > 0 ? value.toFixed(1) : Math.round(value).toLocaleString("en");
}
function bytes(value: number): string {
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  let unit = 0;
  for (; value >= 1024 && unit < units.length - 1; ++unit) value /= 1024;
  return `${unit === 0 ? value : value.toFixed(1)} ${units[unit]}`;
}
function time(micros: number | undefined): string {
  if (micros === undefined) return "–";
  if (micros < 1000) return `${Math.round(micros)} µs`;
  return micros < 1e6 ? `${(micros / 1000).toFixed(1)} ms` : `${(micros / 1e6).toFixed(1)} s`;
}

function added(all: number[][]): number[] {
  return (all[0] ?? []).map((_, i) => all.reduce((sum, each) => sum + (each[i] ?? 0), 0));
}
function since(now: number[], before: number[] | undefined): number[] {
  return now.map((value, i) => Math.max(0, value - (before?.[i] ?? 0)));
}
// Between the bounds of a range, values count as spread evenly.
function percentile(counts: number[], bounds: number[], part: number): number | undefined {
  const all = counts.reduce((sum, each) => sum + each, 0);
  if (all === 0) return undefined;
  let left = all * part;
  for (let i = 0; i < counts.length; ++i) {
    const from = i === 0 ? 0 : bounds[i - 1], to = bounds[i] ?? from;
    if (left <= counts[i]) return from + (to - from) * (left / counts[i]);
    left -= counts[i];
  }
  return bounds[bounds.length - 1];
}
function answered(requests: Requests): number {
  return requests.ok + requests.conflict + requests.refused + requests.unavailable + requests.unknown;
}

const colors = new Map<string, string>();
function color(name: string): string {
  if (!name) return "#777";
  if (!colors.has(name)) colors.set(name, kColors[colors.size] ?? `hsl(${(colors.size * 137) % 360} 55% ${32 + (colors.size % 3) * 7}%)`);
  return colors.get(name)!;
}

// --- charts ---

interface Line {
  name: string;
  color: string;
  values: (number | undefined)[];
}
function draw(id: string, lines: Line[], tell: (value: number) => string): void {
  const svg = element(id), width = svg.clientWidth || 480, height = svg.clientHeight || 176;
  const left = 62, top = 8, bottom = 8;
  const highest = Math.max(...lines.flatMap((line) => line.values.map((value) => value ?? 0)), 1);
  svg.setAttribute("viewBox", `0 0 ${width} ${height}`);
  const make = (kind: string, attributes: Record<string, string | number>, text = ""): SVGElement => {
    const its = document.createElementNS("http://www.w3.org/2000/svg", kind);
    for (const [name, value] of Object.entries(attributes)) its.setAttribute(name, String(value));
    its.textContent = text;
    return its;
  };
  const y = (value: number): number => height - bottom - (value / highest) * (height - top - bottom);
  svg.replaceChildren();
  for (const part of [0, 0.5, 1]) {
    svg.append(make("line", { class: "grid", x1: left, x2: width, y1: y(highest * part), y2: y(highest * part) }));
    svg.append(make("text", { x: left - 6, y: y(highest * part) + 4, "text-anchor": "end" }, tell(highest * part)));
  }
  for (const line of lines) {
    const step = (width - left) / (kKept - 1), first = kKept - line.values.length;
    const points = line.values.map((value, i) => (value === undefined ? "" : `${left + (first + i) * step},${y(value)}`));
    svg.append(make("polyline", { points: points.filter(Boolean).join(" "), stroke: line.color }));
  }
  element(`${id}-legend`).replaceChildren(...lines.map((line) => {
    const its = document.createElement("li");
    its.textContent = line.name;
    its.style.setProperty("--its", line.color);
    return its;
  }));
}

// --- the cluster ---

const points: Point[] = [];
let last: { at: number; nodes: Map<string, Status> } | undefined;

function alarms(summary: Summary): string[] {
  const all: string[] = [];
  const led = new Set<number>();
  for (const node of summary.nodes) {
    if (!node.status) {
      all.push(`${node.name} does not answer: ${node.error ?? "no reason is known"}`);
      continue;
    }
    if (!node.status.serving) all.push(`${node.name} does not serve yet`);
    if (node.status.disk_full) all.push(`The disk of ${node.name} is full: it takes no writes`);
    for (const damage of node.status.damaged) all.push(`${node.name}: ${damage.text}`);
    for (const partition of node.status.partitions) if (partition.role === "leader") led.add(partition.id);
  }
  const known = new Set(summary.nodes.flatMap((node) => node.status?.partitions ?? [])
    .filter((each) => !each.passing || each.role === "leader").map((each) => each.id));
  const lost = [...known].filter((id) => !led.has(id));
  if (lost.length > 0) all.push(`Partitions without a leader: ${lost.join(", ")}`);
  const unseen = Math.max(0, ...summary.nodes.map((node) => node.status?.cluster_partitions ?? 0)) - known.size;
  if (unseen > 0 && summary.nodes.some((node) => !node.status)) all.push(`Partitions on no member that answers: ${unseen}`);
  return all;
}

function show(summary: Summary): void {
  const now = performance.now(), seconds = last ? (now - last.at) / 1000 : 0;
  const statuses = new Map<string, Status>();
  for (const node of summary.nodes) if (node.status) statuses.set(node.name, node.status);
  const asked = statuses.get(summary.asked);
  element("where").textContent = `cluster ${asked?.cluster ?? "?"}, as ${summary.asked} sees it`;

  const problems = alarms(summary);
  element("alarms").hidden = problems.length === 0;
  element("alarms").replaceChildren(...problems.map((text) => {
    const its = document.createElement("p");
    its.textContent = text;
    return its;
  }));

  // A node that has restarted counts from 0.
  const rates = new Map<string, number>(), perNode = new Map<string, number>();
  const latencies: number[][] = [];
  for (const [name, status] of statuses) {
    const before = last?.nodes.get(name);
    let sum = 0;
    for (const requests of status.requests) {
      const earlier = before?.requests.find((each) => each.protocol === requests.protocol);
      const more = before ? Math.max(0, answered(requests) - (earlier ? answered(earlier) : 0)) : 0;
      sum += more;
      rates.set(requests.protocol, (rates.get(requests.protocol) ?? 0) + (seconds ? more / seconds : 0));
      if (before) latencies.push(since(requests.latencies, earlier?.latencies));
    }
    perNode.set(name, seconds ? sum / seconds : 0);
  }
  const together = added(latencies);
  const median = percentile(together, summary.bounds_us, 0.5), tail = percentile(together, summary.bounds_us, 0.99);
  if (last) points.push({ at: now, rates, median, tail });
  if (points.length > kKept) points.shift();

  const serving = [...statuses.values()].filter((status) => status.serving).length;
  element("serving").textContent = `${serving} of ${summary.nodes.length}`;
  element("rate").textContent = last ? count([...rates.values()].reduce((sum, each) => sum + each, 0)) : "–";
  element("median").textContent = time(median);
  element("tail").textContent = time(tail);
  element("stored").textContent = bytes([...statuses.values()].reduce((sum, each) => sum + each.store_bytes, 0));

  const protocols = [...new Set(points.flatMap((point) => [...point.rates.keys()]))].sort();
  draw("rates", protocols.map((name) =>
    ({ name, color: color(name), values: points.map((point) => point.rates.get(name) ?? 0) })), count);
  draw("latencies", [
    { name: "median", color: kColors[0], values: points.map((point) => point.median) },
    { name: "99th percentile", color: kColors[1], values: points.map((point) => point.tail) },
  ], time);

  const members = asked?.members ?? [];
  element("members").replaceChildren(...members.filter((member) => member.state !== "removed").map((member) => {
    const status = statuses.get(member.name);
    const before = last?.nodes.get(member.name);
    const leads = status?.partitions.filter((each) => each.role === "leader").length;
    const sync = status && before ? percentile(since(status.sync_latencies, before.sync_latencies), summary.bounds_us, 0.99) : undefined;
    const state = status ? (status.serving ? "serves" : "starts") : "does not answer";
    return row(cell(member.name), cell(member.address), cell(member.state === "learner" ? `${state}, learner` : state),
      cell(status ? `${leads} of ${status.partitions.length}${status.drained ? " (drained)" : ""}` : "–", "number"),
      cell(status ? count(perNode.get(member.name) ?? 0) : "–", "number"), cell(time(sync), "number"),
      cell(status ? bytes(status.store_bytes) : "–", "number"));
  }));

  const leaders = new Map<number, string>();
  for (const [name, status] of statuses)
    for (const partition of status.partitions) {
      if (partition.role === "leader") leaders.set(partition.id, name);
      else if (!partition.passing && !leaders.has(partition.id)) leaders.set(partition.id, "");
    }
  element("partitions").replaceChildren(...[...leaders].sort((a, b) => a[0] - b[0]).map(([id, leader]) => {
    const its = document.createElement("li");
    its.textContent = String(id);
    its.title = leader ? `partition ${id} is led by ${leader}` : `partition ${id} has no leader`;
    its.style.setProperty("--its", color(leader));
    return its;
  }));
  last = { at: now, nodes: statuses };
}

async function look(): Promise<void> {
  try {
    const answer = await fetch("/dashboard/summary");
    if (!answer.ok) throw new Error(await answer.text());
    show((await answer.json()) as Summary);
  } catch (error) {
    element("alarms").hidden = false;
    element("alarms").textContent = `This node does not answer: ${String(error)}`;
  }
  setTimeout(() => void look(), kEvery);
}

// --- keys, locks and sequences ---

// Text as it is; anything else in hexadecimal.
// A collection of Redis clients (kahuna/collections/README.md): its type, its size and its first elements.
function collection(data: Uint8Array): string | undefined {
  const head = /^\xff\0kahuna (hash|list|set|zset|tree) 1\0/.exec(String.fromCharCode(...data.subarray(0, 16)));
  if (!head) return undefined;
  const view = new DataView(data.buffer, data.byteOffset, data.length), kShown = 20;
  let at = head[0].length;
  const varint = (): number => {
    let number = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = view.getUint8(at++);
      number += (byte & 127) * factor;
      if (byte < 128) return number;
    }
  };
  const text = (): string => {
    const size = head[1] === "hash" ? view.getUint32((at += 4) - 4, true) : varint();
    if (at + size > data.length) throw new RangeError();
    return readable(data.subarray(at, (at += size)));
  };
  const score = (): number => {
    const bits = view.getBigUint64((at += 8) - 8), sign = 1n << 63n;
    return new Float64Array(BigUint64Array.of(bits & sign ? bits ^ sign : ~bits).buffer)[0];
  };
  try {
    if (head[1] === "tree") {
      const type = ["", "hash", "list", "set", "zset"][view.getUint8((at += 9) - 1)];
      return type ? `${type} of ${varint().toLocaleString("en")}` : undefined;
    }
    const items: string[] = [];
    while (at < data.length)
      items.push(head[1] === "hash" ? `${text()}: ${text()}` : head[1] === "zset" ? `${text()} (${score()})` : text());
    return `${head[1]} of ${items.length}: ${items.slice(0, kShown).join(", ")}${items.length > kShown ? ", …" : ""}`;
  } catch {
    return undefined; // It is damaged.
  }
}
function readable(data: Uint8Array): string {
  const kMost = 2000, part = data.subarray(0, kMost), rest = data.length > kMost ? ` … (${bytes(data.length)})` : "";
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(part, { stream: data.length > kMost });
    if (!/[\u0000-\u0008\u000e-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069]/.test(text)) return text + rest;
  } catch {
    // It is no text.
  }
  return "0x" + [...part.subarray(0, 200)].map((byte) => byte.toString(16).padStart(2, "0")).join("") +
    (data.length > 200 ? ` … (${bytes(data.length)})` : "");
}
function decoded(base64: string): Uint8Array {
  return Uint8Array.from(atob(base64), (c) => c.charCodeAt(0));
}
// Control characters, and characters that the eye would miss. kahuna/console/names.h describes the quoted form.
const kUnclear = /[\p{Cc}\p{Default_Ignorable_Code_Point}\u0300-\u036f\u2800\ufff0-\ufffd]|[^\P{Z} ]/u;
const kEscapes: Record<string, string> = { "\n": "n", "\t": "t", "\r": "r", '"': '"', "\\": "\\" };
function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, "0");
}
// The character at the front; "" if the first byte is not UTF-8.
function firstCharacter(data: Uint8Array): string {
  const length = data[0] < 0xc0 ? 1 : data[0] < 0xe0 ? 2 : data[0] < 0xf0 ? 3 : 4;
  try {
    return textOf(data.subarray(0, length));
  } catch {
    return "";
  }
}
// A name as it is, or in quotes with escapes, so that no two names look the same.
function shown(data: Uint8Array): string {
  let plain = "", quoted = "", isClear = true;
  for (let at = 0; at < data.length;) {
    const character = firstCharacter(data.subarray(at)), code = character.codePointAt(0) ?? data[at];
    const length = Math.max(1, new TextEncoder().encode(character).length);
    const isUnclear = !character || kUnclear.test(character);
    if (character in kEscapes) quoted += "\\" + kEscapes[character];
    else if (!isUnclear) quoted += character;
    else quoted += length === 1 ? `\\x${hex(code, 2)}` : length < 4 ? `\\u${hex(code, 4)}` : `\\U${hex(code, 8)}`;
    isClear &&= !isUnclear;
    plain += character;
    at += length;
  }
  return isClear && !/^[" ]| $/.test(plain) ? plain : `"${quoted}"`;
}
// The inverse of shown(), so that a name from a list can be looked up.
function bytesOf(typed: string): Uint8Array {
  const utf8 = (text: string): number[] => [...new TextEncoder().encode(text)];
  if (!/^".*"$/.test(typed)) return Uint8Array.from(utf8(typed));
  const parts = typed.slice(1, -1).match(/\\x[0-9a-f]{2}|\\u[0-9a-f]{4}|\\U00(?:0[0-9a-f]|10)[0-9a-f]{4}|\\?[^]/gu) ?? [];
  return Uint8Array.from(parts.flatMap((part) => {
    if (part[0] !== "\\") return utf8(part);
    const code = parseInt(part.slice(2), 16);
    if (part.length > 3) return part[1] === "x" ? [code] : utf8(String.fromCodePoint(code));
    return utf8(Object.keys(kEscapes).find((each) => kEscapes[each] === part[1]) ?? part);
  }));
}
function textOf(name: Uint8Array): string {
  return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(name);
}
function inAddress(name: Uint8Array): string {
  return [...name].map((byte) => `%${hex(byte, 2)}`).join("");
}
// JSON.parse rounds above 2^53, so longer whole numbers become texts first.
type Whole = number | string;
async function exactly<Answer>(answer: Response): Promise<Answer> {
  const text = await answer.text();
  if (!answer.ok) throw new Error(text);
  return JSON.parse(text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?[\d.eE+-]+/g,
    (token) => (/^-?\d{16,}$/.test(token) ? `"${token}"` : token))) as Answer;
}
function table(head: string[], rows: HTMLTableRowElement[]): HTMLTableElement {
  const its = document.createElement("table"), top = its.createTHead().insertRow();
  for (const text of head) {
    const name = document.createElement("th");
    name.textContent = text;
    top.append(name);
  }
  its.createTBody().append(...rows);
  return its;
}
async function ask<Answer>(path: string, body: object): Promise<Answer> {
  // The second header shows the node that this page is its own, also behind a proxy that changes Host.
  const headers = { "content-type": "application/json", "kahuna-dashboard": "1" };
  return exactly(await fetch(path, { method: "POST", headers, body: JSON.stringify(body) }));
}
function moment(time: { l?: number } | number | undefined): string {
  const ms = typeof time === "number" ? time : (time?.l ?? 0);
  return ms > 0 ? new Date(ms).toLocaleString() : "never";
}

function stored(value: Uint8Array): string {
  return collection(value) ?? readable(value);
}

type Found = HTMLElement | string;
const finders: Record<string, (name: Uint8Array) => Promise<Found>> = {
  async keys(name) {
    const { keys } = await exactly<{ keys: { key: string; key_base64?: string; value: string; revision: Whole }[] }>(
      await fetch(`/v1/keys?prefix=${inAddress(name)}&limit=100`));
    if (keys.length === 0) return "No key begins so.";
    const found = table(["Key", "Revision", "Value"],
      keys.map((each) => row(
        cell(shown(each.key_base64 ? decoded(each.key_base64) : new TextEncoder().encode(each.key)), "value"),
        cell(String(each.revision)), cell(stored(decoded(each.value)), "value"))));
    if (keys.length === 100) found.createCaption().textContent = "The first 100 keys";
    return found;
  },
  async key(name) {
    // A browser takes these names for steps in a path.
    if (["", ".", ".."].includes(shown(name))) return finders.keys(name);
    const answer = await fetch(`/v1/keys/${inAddress(name)}`);
    if (answer.status === 404) return "There is no such key.";
    if (!answer.ok) throw new Error(await answer.text());
    const expires = Number(answer.headers.get("x-kahuna-expires-ms") ?? 0);
    return table(["Revision", "Expires", "Value"], [row(cell((answer.headers.get("etag") ?? "").replace(/"/g, "")),
      cell(moment(expires)), cell(stored(new Uint8Array(await answer.arrayBuffer())), "value"))]);
  },
  async lock(name) {
    const lock = await ask<{ type: number; owner: string | null; expires: { l?: number }; fencingToken: Whole }>(
      "/v1/locks/get-info", { resource: textOf(name), durability: 1 });
    if (lock.type !== 4) return "Nobody holds this lock.";
    return table(["Owner", "Until", "Token"],
      [row(cell(shown(decoded(lock.owner ?? "")), "value"), cell(moment(lock.expires)), cell(String(lock.fencingToken)))]);
  },
  async sequence(name) {
    const answer = await ask<{ type: number; sequence?: { currentValue: Whole; increment: Whole; maxValue: Whole | null } }>(
      "/v1/sequences/get", { name: textOf(name) });
    if (answer.type !== 0 || !answer.sequence) return "There is no such sequence.";
    const { currentValue, increment, maxValue } = answer.sequence;
    return table(["Last value", "Increment", "Highest value"],
      [row(cell(String(currentValue)), cell(String(increment)), cell(maxValue === null ? "none" : String(maxValue)))]);
  },
};

element("look").addEventListener("submit", (event) => {
  event.preventDefault();
  const kind = (element("kind") as HTMLSelectElement).value, name = (element("name") as HTMLInputElement).value;
  element("found").textContent = "…";
  finders[kind](bytesOf(name)).then((found) => element("found").replaceChildren(found),
    (error) => (element("found").textContent = String(error instanceof Error ? error.message : error)));
});
void look();
