// Builds elements, and prints numbers. Every text of a user becomes a text node.

export function element(id: string): HTMLElement {
  return document.getElementById(id)!;
}
export function cell(text: string, kind = ''): HTMLTableCellElement {
  const its = document.createElement('td');
  its.textContent = text;
  its.className = kind;
  return its;
}
export function row(...cells: HTMLTableCellElement[]): HTMLTableRowElement {
  const its = document.createElement('tr');
  its.append(...cells);
  return its;
}

export function count(value: number): string {
  return value < 10 && value > 0 ? value.toFixed(1) : Math.round(value).toLocaleString('en');
}
export function bytes(value: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let unit = 0;
  for (; value >= 1024 && unit < units.length - 1; ++unit) value /= 1024;
  return `${unit === 0 ? value : value.toFixed(1)} ${units[unit]}`;
}
export function time(micros: number | undefined): string {
  if (micros === undefined) return '–';
  if (micros < 1000) return `${Math.round(micros)} µs`;
  return micros < 1e6 ? `${(micros / 1000).toFixed(1)} ms` : `${(micros / 1e6).toFixed(1)} s`;
}

export function table(head: string[], rows: HTMLTableRowElement[]): HTMLTableElement {
  const its = document.createElement('table'),
    top = its.createTHead().insertRow();
  for (const text of head) {
    const name = document.createElement('th');
    name.textContent = text;
    top.append(name);
  }
  its.createTBody().append(...rows);
  return its;
}
export function make<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  kind = '',
  ...children: (Node | string)[]
): HTMLElementTagNameMap[Tag] {
  const its = document.createElement(tag);
  its.className = kind;
  its.append(...children);
  return its;
}
export function button(text: string, onClick: () => void, kind = ''): HTMLButtonElement {
  const its = make('button', kind, text);
  its.type = 'button';
  its.addEventListener('click', onClick);
  return its;
}
export function duration(ms: number): string {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 120e3) return `${(ms / 1000).toFixed(ms < 10e3 ? 1 : 0)} s`;
  if (ms < 7200e3) return `${Math.round(ms / 60e3)} min`;
  return ms < 172800e3 ? `${Math.round(ms / 3600e3)} h` : `${Math.round(ms / 86400e3)} days`;
}
// A table whose columns after the first `texts` hold numbers; or `empty` without rows.
export function figures(head: string[], rows: string[][], empty: string, texts = 1): HTMLElement {
  if (rows.length === 0) return make('p', 'hint', empty);
  const its = table(
    head,
    rows.map((each) =>
      row(...each.map((text, i) => cell(text, i === 0 ? 'value' : i < texts ? '' : 'number'))),
    ),
  );
  its.querySelectorAll('th').forEach((name, i) => name.classList.toggle('number', i >= texts));
  return its;
}
export function problem(error: unknown): HTMLElement {
  return make('p', 'problem', error instanceof Error ? error.message : String(error));
}
// Fills the element with the result, or with its error.
export async function fill(id: string, content: () => Promise<Node>): Promise<void> {
  element(id).replaceChildren(await content().catch(problem));
}
