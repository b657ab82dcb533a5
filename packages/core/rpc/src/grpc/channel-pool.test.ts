/** Opening more streams than one connection allows. */
import type { v1 } from '@barnabas/protocol';
import { StreamRecorder, overGrpc, record, text } from '../test-kit/index.js';
import type { TestConnection } from '../test-kit/index.js';
import { GrpcChannel } from './channel.js';

type Chat = StreamRecorder<v1.Record, v1.Record>;

let connection: TestConnection;

/** The server allows ten streams per connection, and sends each stream the peer address of its connection. */
beforeEach(async () => {
  const chat = (stream: Chat['stream'], { peer }: { readonly peer: string }): void => {
    stream.handle({ onMessage() {}, onEnd: () => stream.end(), onClose() {} });
    stream.write(record(peer));
  };
  connection = await overGrpc(
    { handlers: { unary: async (request) => request, chat }, limits: { maxStreamsPerConnection: 10 } },
    { limits: { maxStreamsPerConnection: 8 } },
  );
});
afterEach(() => connection.close());

async function open(count: number): Promise<Chat[]> {
  const chats = Array.from({ length: count }, () => new StreamRecorder(connection.client.chat()));
  await Promise.all(chats.map((chat) => chat.until(() => chat.messages.length === 1)));
  return chats;
}

const connections = (chats: readonly Chat[]): number =>
  new Set(chats.flatMap(({ messages }) => messages.map(text))).size;

async function end(chats: readonly Chat[]): Promise<void> {
  for (const { stream } of chats) stream.end();
  await Promise.all(chats.map(({ closed }) => closed));
}

test('the channel pool opens more connections so that long-lived streams do not block other calls', async () => {
  const chats = await open(25);
  expect(connections(chats)).toBe(4);
  expect(text(await connection.client.unary(record('passes')))).toBe('passes');
  await end(chats);
});

test('the channel pool closes idle pooled connections, but keeps a spare while the first is at its stream limit', async () => {
  const closed = jest.spyOn(GrpcChannel.prototype, 'close');
  const chats = await open(32);
  await end(chats.slice(8));
  expect(closed).toHaveBeenCalledTimes(2);
  const [next] = await open(1);
  expect(connections([...chats.slice(8), next as Chat])).toBe(3);
  (next as Chat).stream.cancel();
  await (next as Chat).closed;
  await end(chats.slice(0, 8));
  expect(closed).toHaveBeenCalledTimes(3);
  closed.mockRestore();
});
