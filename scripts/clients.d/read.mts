// The head of the TypeScript program: read.mjs adds a call for each route. It prints a line for each answer.
import createClient from "openapi-fetch";
import type { components, paths } from "./api.mts";

function connect(baseUrl: string, token: string) {
  return createClient<paths>({ baseUrl, headers: { authorization: `Bearer ${token}` } });
}

async function firstEvent(stream: ReadableStream) {
  let text = "";
  for await (const piece of stream.pipeThrough(new TextDecoderStream())) {
    text += piece;
    const data = /^data: (.+)\n/m.exec(text)?.[1];
    if (data) return JSON.parse(data);
  }
  throw new Error("the stream has no event");
}

async function keep({ data, error, response }: { data?: unknown; error?: unknown; response: Response }) {
  const body = data instanceof ReadableStream ? await firstEvent(data) : (data ?? error);
  console.log(JSON.stringify({ status: response.status, body }));
}

// This compiles only if an event's type tells the type of its data.
export function missedSlot(event: components["schemas"]["Event"]): number | undefined {
  return event.type === "duty.missed" ? event.data.slot : undefined;
}
