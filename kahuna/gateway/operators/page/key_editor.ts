// Shows one key with its history, and changes it. Every write is conditional on the revision that is shown.
import { button, duration, element, figures, make, problem } from './dom';
import { bytesOf, collection, decoded, encoded, shown, stored, textOf, utf8 } from './names';
import { call, Refusal } from './requests';
import { millisIn } from './seconds';

interface Entry {
  value?: string;
  revision?: string;
  version?: string;
  ttlMs?: string;
  lease?: string;
}
const kHistoryShown = 20;

function rawKey(database: number, name: Uint8Array): string {
  return encoded(
    Uint8Array.from([...utf8(database === 0 ? '' : `__kahuna:~db${database}:`), ...name]),
  );
}

// A text area would change other bytes, and every carriage return.
function editable(value: Uint8Array): string | undefined {
  try {
    return collection(value) || /[\0\r]/.test(textOf(value)) ? undefined : textOf(value);
  } catch {
    return undefined;
  }
}

function field(text: string, input: HTMLElement): HTMLElement {
  return make('label', '', make('span', '', text), input);
}

async function history(key: string): Promise<HTMLElement> {
  const { events = [] } = await call<{
    events?: { type: string; entry: Entry; valueOmitted?: boolean }[];
  }>('Keys/History', { rawKey: key, limit: kHistoryShown });
  return figures(
    ['Value', 'Written', 'Revision'],
    events.map(({ type, entry, valueOmitted }) => [
      valueOmitted
        ? '(a collection or large string of Redis)'
        : type === 'TYPE_PUT'
          ? stored(decoded(entry.value ?? '')).slice(0, 300)
          : '(deleted)',
      new Date(Number(BigInt(entry.version ?? 0) >> 16n)).toLocaleString(),
      entry.revision ?? '0',
    ]),
    'No version is kept.',
    2,
  );
}

// Without a name it asks for that of a new key.
function form(
  database: number,
  name: Uint8Array | undefined,
  entry: Entry | undefined,
): HTMLElement {
  const value = decoded(entry?.value ?? ''),
    text = editable(value),
    outcome = make('div');
  const typedName = make('input'),
    area = make('textarea'),
    seconds = make('input');
  area.value = text ?? stored(value);
  area.readOnly = text === undefined;
  area.spellcheck = typedName.spellcheck = false;
  const secondsBefore = (seconds.value =
    entry?.ttlMs && !entry.lease ? String(Math.ceil(Number(entry.ttlMs) / 1000)) : '');
  seconds.placeholder = entry?.lease ? `lease ${entry.lease}` : 'for ever';
  const write = (method: string, note: string, fields: () => object) => async (): Promise<void> => {
    const its = name ?? bytesOf(typedName.value);
    try {
      await call(`Keys/${method}`, {
        rawKey: rawKey(database, its),
        ...fields(),
        ...(entry ? { ifRevision: entry.revision ?? '0' } : { ifAbsent: true }),
      });
      await openKey(database, its, false, note);
    } catch (error) {
      const hasChanged = error instanceof Refusal && /condition/i.test(error.message);
      outcome.replaceChildren(
        problem(
          !hasChanged
            ? error
            : entry
              ? 'Nothing was written: another client has changed the key. Reload it first.'
              : 'Nothing was written: the key exists.',
        ),
      );
    }
  };
  const save = write('Put', 'Saved.', () => ({
    value: encoded(text === undefined ? value : utf8(area.value)),
    ...(seconds.value !== secondsBefore || !entry
      ? { ttlMs: millisIn(seconds.value) }
      : entry.lease
        ? { lease: entry.lease }
        : { keepTtl: true }),
  }));
  const remove = write('Delete', 'Deleted.', () => ({}));
  const buttons = make(
    'div',
    'buttons',
    ...(collection(value) ? [] : [button('Save', () => void save())]),
  );
  if (name) buttons.append(button('Reload', () => void openKey(database, name, false), 'quiet'));
  if (name && entry)
    buttons.append(
      button('Delete', () => confirm(`Delete ${shown(name)}?`) && void remove(), 'danger'),
    );
  const hint = collection(value)
    ? 'A Redis client changes a collection.'
    : 'This value is not plain text, so only its time to live can change here.';
  return make(
    'div',
    'editor',
    ...(name ? [] : [field('Key', typedName)]),
    field('Value', area),
    ...(text === undefined ? [make('p', 'hint', hint)] : []),
    field('Time to live, in seconds', seconds),
    buttons,
    outcome,
  );
}

let opened = 0;
export async function openKey(
  database: number,
  name: Uint8Array,
  scrolls: boolean,
  note = '',
): Promise<void> {
  const number = ++opened,
    key = rawKey(database, name);
  const parts: Node[] = [
    make('h2', 'name', shown(name) + (database ? ` (database ${database})` : '')),
  ];
  try {
    const { entry } = await call<{ entry?: Entry }>('Keys/Get', { rawKey: key, storedForm: true });
    const facts = entry
      ? `Revision ${entry.revision ?? 0}; ${entry.ttlMs ? `expires in ${duration(Number(entry.ttlMs))}` : 'does not expire'}.`
      : 'The key has no value.';
    parts.push(
      make('p', 'hint', `${note} ${facts}`),
      form(database, name, entry),
      make('h2', '', 'History'),
      make('div', 'wide', await history(key).catch(problem)),
    );
  } catch (error) {
    parts.push(problem(error));
  }
  if (number !== opened) return;
  element('key').replaceChildren(...parts);
  if (scrolls) element('key').scrollIntoView({ block: 'nearest' });
}

export function openNewKey(): void {
  ++opened;
  element('key').replaceChildren(make('h2', '', 'A new key'), form(0, undefined, undefined));
  element('key').querySelector('input')?.focus();
}
