// The page's requests to its node.

export class Refusal extends Error {
  constructor(
    readonly status: number,
    body: string,
  ) {
    super(messageIn(body));
  }
}
function messageIn(body: string): string {
  try {
    const its = JSON.parse(body) as Record<string, unknown>;
    return String(its.message ?? its.error ?? its.detail ?? body);
  } catch {
    return body;
  }
}

// JSON.parse rounds above 2^53, so longer whole numbers become texts first.
export type Whole = number | string;
export async function exactly<Answer>(answer: Response): Promise<Answer> {
  const text = await answer.text();
  if (!answer.ok) throw new Refusal(answer.status, text);
  return JSON.parse(
    text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?[\d.eE+-]+/g, (token) =>
      /^-?\d{16,}$/.test(token) ? `"${token}"` : token,
    ),
  ) as Answer;
}
export async function ask<Answer>(path: string, body: object): Promise<Answer> {
  // The second header shows the node that this page is its own, also behind a proxy that changes Host.
  const headers = { 'content-type': 'application/json', 'kahuna-dashboard': '1' };
  return exactly(await fetch(path, { method: 'POST', headers, body: JSON.stringify(body) }));
}
// A method of kahuna.v1, such as "Keys/Get".
export function call<Answer>(method: string, body: object): Promise<Answer> {
  return ask(`/kahuna.v1.${method}`, body);
}
export async function report<Answer>(name: string): Promise<Answer> {
  return exactly(await fetch(`/dashboard/${name}`));
}
