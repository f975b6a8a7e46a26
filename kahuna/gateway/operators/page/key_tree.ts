// The tree of keys. Each branch is one report `du`, which walks the whole cluster.
import { bytes, button, element, make, problem } from './dom';
import { openKey } from './key_editor';
import { bytesOf, decoded, inAddress, nameOf, shown, utf8, type Named } from './names';
import { call, Refusal, report } from './requests';

interface Row extends Named {
  keys: number;
  bytes: number;
}
const kKeysInReport = 200,
  kPrefixesAtOnce = 200;

function size(row: Row): HTMLElement {
  return make(
    'span',
    'size',
    row.kind === 'key'
      ? bytes(row.bytes)
      : `${row.keys.toLocaleString('en')} ${row.keys === 1 ? 'key' : 'keys'}, ${bytes(row.bytes)}`,
  );
}

function leaf(database: number, name: Uint8Array, skipped: number, ...more: Node[]): HTMLElement {
  const open = (): void => {
    element('tree').querySelector('[aria-current]')?.removeAttribute('aria-current');
    its.setAttribute('aria-current', 'true');
    void openKey(database, name, true);
  };
  const its = button(shown(name.length > skipped ? name.subarray(skipped) : name), open, 'name');
  return make('li', 'leaf', its, ...more);
}

function branch(label: string, row: Row, database: number, prefix: Uint8Array): HTMLElement {
  const list = make('ul'),
    its = make('details', '', make('summary', '', make('span', 'name', label), size(row)), list);
  its.addEventListener('toggle', () =>
    its.open ? void load(list, database, prefix, prefix.length) : list.replaceChildren(),
  );
  return make('li', '', its);
}

// Appends the items in portions, so that thousands of them do not bury the rest.
function appendSome(place: HTMLElement, items: HTMLElement[]): void {
  const rest = items.slice(kPrefixesAtOnce);
  const more: HTMLElement = make(
    'li',
    '',
    button(
      `${rest.length.toLocaleString('en')} more prefixes`,
      () => appendSome(more, rest),
      'quiet',
    ),
  );
  place.replaceWith(...items.slice(0, kPrefixesAtOnce), ...(rest.length > 0 ? [more] : []));
}

// For a user who may not read all keys.
async function listed(prefix: Uint8Array): Promise<HTMLElement[]> {
  const page = await call<{
    entries?: { key?: string; rawKey?: string }[];
    nextPageToken?: string;
  }>('Keys/List', {
    prefix: new TextDecoder().decode(prefix),
    keysOnly: true,
    limit: kKeysInReport,
  });
  const items = (page.entries ?? []).map((each) =>
    leaf(0, each.rawKey ? decoded(each.rawKey) : utf8(each.key ?? ''), 0),
  );
  return page.nextPageToken
    ? [...items, make('li', 'hint', 'More keys follow; enter a longer prefix.')]
    : items;
}

// Without `after` it lists the prefixes, too. Names lose their first `skipped` bytes.
async function load(
  list: HTMLElement,
  database: number,
  prefix: Uint8Array,
  skipped: number,
  after?: Uint8Array,
): Promise<void> {
  const place = make('li', 'hint', 'counting …'),
    items: HTMLElement[] = [],
    groups: HTMLElement[] = [];
  if (after) list.append(place);
  else list.replaceChildren(place);
  try {
    const { rows } = await report<{ rows: Row[] }>(
      `du?database=${database}&prefix=${inAddress(prefix)}&after=${inAddress(after ?? new Uint8Array())}`,
    );
    const keys = rows.filter((row) => row.kind === 'key');
    for (const row of after ? [] : rows) {
      if (row.kind === 'prefix')
        groups.push(branch(shown(nameOf(row).subarray(skipped)), row, database, nameOf(row)));
      if (row.kind === 'database')
        items.push(branch(`Redis database ${row.name}`, row, Number(row.name), new Uint8Array()));
      if (row.kind === 'keyspace')
        items.push(
          make('li', 'leaf', make('span', 'name', `etcd keyspace ${row.name}`), size(row)),
        );
      if (row.kind === 'other_prefixes')
        items.push(make('li', 'leaf hint', 'smaller prefixes; enter one above', size(row)));
    }
    items.push(...keys.map((row) => leaf(database, nameOf(row), skipped, size(row))));
    if (keys.length === kKeysInReport) {
      const all = rows.find((row) => row.kind === 'keys')?.keys.toLocaleString('en');
      const more = make(
        'li',
        '',
        button(
          `more of the ${all} keys`,
          () => {
            more.remove();
            void load(list, database, prefix, skipped, nameOf(keys[keys.length - 1]));
          },
          'quiet',
        ),
      );
      items.push(more);
    }
  } catch (error) {
    const isDenied = error instanceof Refusal && error.status === 403 && database === 0;
    items.push(
      ...(isDenied
        ? await listed(prefix).catch((its) => [make('li', '', problem(its))])
        : [make('li', '', problem(error))]),
    );
  }
  place.after(
    ...(items.length + groups.length > 0 || after
      ? items
      : [make('li', 'hint', 'There is no such key.')]),
  );
  appendSome(place, groups);
}

export function showTree(): Promise<void> {
  return load(element('tree'), 0, bytesOf((element('prefix') as HTMLInputElement).value), 0);
}
