// State in a module, on globalThis and in a package, and a clock that is bound at import.
import { Client } from 'kahuna-client';
import { nanoid } from 'nanoid';

const { now } = Date;
const db = new Client();
export const orders = (globalThis.orders ??= new Map());
let count = 0;

export async function order() {
  const [id, number] = [nanoid(), ++count];
  await db.put(id, `${orders.set(id, number).size} ${now()}`);
  return number;
}
