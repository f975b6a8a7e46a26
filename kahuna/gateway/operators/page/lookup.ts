// The form that looks up one name. It is a script of its own.
import { cell, element, row, table } from './dom';
import { bytesOf, decoded, inAddress, shown, stored, textOf } from './names';
import { ask, exactly, type Whole } from './requests';

function moment(time: { l?: number } | number | undefined): string {
  const ms = typeof time === 'number' ? time : (time?.l ?? 0);
  return ms > 0 ? new Date(ms).toLocaleString() : 'never';
}

type Found = HTMLElement | string;
const finders: Record<string, (name: Uint8Array) => Promise<Found>> = {
  async keys(name) {
    const { keys } = await exactly<{
      keys: { key: string; key_base64?: string; value: string; revision: Whole }[];
    }>(await fetch(`/v1/keys?prefix=${inAddress(name)}&limit=100&stored_form`));
    if (keys.length === 0) return 'No key has this prefix.';
    const found = table(
      ['Key', 'Revision', 'Value'],
      keys.map((each) =>
        row(
          cell(
            shown(each.key_base64 ? decoded(each.key_base64) : new TextEncoder().encode(each.key)),
            'value',
          ),
          cell(String(each.revision)),
          cell(stored(decoded(each.value)), 'value'),
        ),
      ),
    );
    if (keys.length === 100) found.createCaption().textContent = 'The first 100 keys';
    return found;
  },
  async key(name) {
    // A browser takes these names for steps in a path.
    if (['', '.', '..'].includes(shown(name))) return finders.keys(name);
    const answer = await fetch(`/v1/keys/${inAddress(name)}?stored_form`);
    if (answer.status === 404) return 'There is no such key.';
    if (!answer.ok) throw new Error(await answer.text());
    const expires = Number(answer.headers.get('x-kahuna-expires-ms') ?? 0);
    return table(
      ['Revision', 'Expires', 'Value'],
      [
        row(
          cell(answer.headers.get('x-kahuna-revision') ?? ''),
          cell(moment(expires)),
          cell(stored(new Uint8Array(await answer.arrayBuffer())), 'value'),
        ),
      ],
    );
  },
  async lock(name) {
    const lock = await ask<{
      type: number;
      owner: string | null;
      expires: { l?: number };
      fencingToken: Whole;
    }>('/v1/locks/get-info', { resource: textOf(name), durability: 1 });
    if (lock.type !== 4) return 'This lock is free.';
    return table(
      ['Owner', 'Until', 'Token'],
      [
        row(
          cell(shown(decoded(lock.owner ?? '')), 'value'),
          cell(moment(lock.expires)),
          cell(String(lock.fencingToken)),
        ),
      ],
    );
  },
  async sequence(name) {
    const answer = await ask<{
      type: number;
      sequence?: { currentValue: Whole; increment: Whole; maxValue: Whole | null };
    }>('/v1/sequences/get', { name: textOf(name) });
    if (answer.type !== 0 || !answer.sequence) return 'There is no such sequence.';
    const { currentValue, increment, maxValue } = answer.sequence;
    return table(
      ['Last value', 'Increment', 'Highest value'],
      [
        row(
          cell(String(currentValue)),
          cell(String(increment)),
          cell(maxValue === null ? 'none' : String(maxValue)),
        ),
      ],
    );
  },
};

element('look').addEventListener('submit', (event) => {
  event.preventDefault();
  const kind = (element('kind') as HTMLSelectElement).value,
    name = (element('name') as HTMLInputElement).value;
  element('found').textContent = '…';
  finders[kind](bytesOf(name)).then(
    (found) => element('found').replaceChildren(found),
    (error) =>
      (element('found').textContent = String(error instanceof Error ? error.message : error)),
  );
});
