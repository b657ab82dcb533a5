// Both ends of a connection end their streams at the same time, and our end cancels further streams in its callbacks.
// The peer writes raw HTTP/2 frames, so that they arrive in one read while our end still has unsent data.
// Usage: crossing-resets.cjs client|server ROUNDS. Prints the number of streams that were closed.
const { once } = require('node:events');
const net = require('node:net');
const { setImmediate: nextTurn } = require('node:timers/promises');
const { SeededRandom } = require('@barnabas/common');
const { v1 } = require('@barnabas/protocol');
const { createConnector, serve } = require('@barnabas/rpc');

const HOST = '127.0.0.1';
const STREAM_IDS = [1, 3, 5, 7, 9, 11];
const [DATA, HEADERS, RST_STREAM, SETTINGS, GOAWAY] = [0, 1, 3, 4, 7];
const [END_STREAM, END_HEADERS] = [1, 4];
const PREFACE = 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n';
const EMPTY_MESSAGE = Buffer.alloc(5);
const RECORD = v1.Record.create({});
const chat = {
  name: 'Chat',
  requestType: v1.Record,
  requestStream: true,
  responseType: v1.Record,
  responseStream: true,
};
const definition = { name: 'Test', fullName: 'test.Test', methods: { chat } };
const random = new SeededRandom(1);
const pick = (items) => items[random.below(items.length)];

function frame(type, flags, id, payload = []) {
  return Buffer.from([0, 0, payload.length, type, flags, 0, 0, 0, id, ...payload]);
}

function headers(id, fields, flags = 0) {
  const literal = (text) => [text.length, ...Buffer.from(text)];
  const block = Object.entries(fields).flatMap((field) => [0, ...field.flatMap(literal)]);
  return frame(HEADERS, END_HEADERS | flags, id, block);
}

function openStreams(socket, fields) {
  for (const id of STREAM_IDS) {
    socket.write(headers(id, { ...fields, 'content-type': 'application/grpc' }));
    socket.write(frame(DATA, 0, id, EMPTY_MESSAGE));
  }
}

async function until(condition) {
  while (!condition()) await nextTurn();
}

/** Each function opens the streams, passes our ends to `accept`, and returns the peer. */
const PEERS = {
  async client(accept) {
    const server = net.createServer({ noDelay: true }).listen(0, HOST);
    await once(server, 'listening');
    const connector = createConnector();
    const client = connector.channel(`${HOST}:${server.address().port}`).client(definition);
    for (const _id of STREAM_IDS) accept(client.chat());
    const [socket] = await once(server, 'connection');
    const chunks = [];
    socket.on('data', (chunk) => chunks.push(chunk)).write(frame(SETTINGS, 0, 0));
    const lastHeaders = frame(HEADERS, END_HEADERS, STREAM_IDS.at(-1)).subarray(3);
    await until(() => Buffer.concat(chunks).includes(lastHeaders));
    openStreams(socket, { ':status': '200' });
    server.close();
    const endFrame = (id) => headers(id, { 'grpc-status': pick(['0', '14']) }, END_STREAM);
    return { socket, endFrame, close: () => connector.close() };
  },
  async server(accept) {
    const services = [{ definition, handlers: { chat: accept } }];
    const server = await serve({ listen: { host: HOST, port: 0 }, services });
    const socket = net.connect({ host: HOST, port: server.port, noDelay: true }).resume();
    socket.write(PREFACE);
    socket.write(frame(SETTINGS, 0, 0));
    openStreams(socket, { ':method': 'POST', ':scheme': 'http', ':authority': HOST, ':path': '/test.Test/Chat' });
    return { socket, endFrame: (id) => frame(DATA, END_STREAM, id), close: () => server.stop(0) };
  },
};

async function round(side) {
  const streams = [];
  const started = new Set();
  let closed = 0;
  const act = (stream) => pick([() => stream.write(RECORD), () => stream.end(), () => stream.cancel(), () => {}])();
  const { socket, endFrame, close } = await PEERS[side]((stream) => {
    streams.push(stream);
    stream.handle({
      onMessage: () => (started.has(stream) ? act(pick(streams)) : started.add(stream)),
      onClose() {
        closed += 1;
        pick(streams).cancel();
        if (side === 'client' && random.below(8) === 0) close();
      },
    });
  });
  socket.on('error', () => {});
  await until(() => started.size === STREAM_IDS.length);
  await nextTurn();
  for (const stream of streams) {
    if (random.below(2) === 0) stream.write(RECORD);
    if (random.below(2) === 0) act(stream);
  }
  const frames = STREAM_IDS.flatMap((id) => [
    ...pick([[], [frame(DATA, 0, id, EMPTY_MESSAGE)]]),
    ...pick([[], [endFrame(id)], [frame(DATA, END_STREAM, id)]]),
    frame(RST_STREAM, 0, id, [0, 0, 0, pick([0, 8])]),
  ]);
  const goaway = frame(GOAWAY, 0, 0, [0, 0, 0, side === 'client' ? pick(STREAM_IDS) : 0, 0, 0, 0, pick([0, 2])]);
  if (random.below(3) === 0) frames.splice(random.below(frames.length), 0, goaway);
  socket.end(Buffer.concat(frames));
  await until(() => closed === STREAM_IDS.length);
  socket.destroy();
  await close();
  return closed;
}

async function main(side, rounds) {
  let closed = 0;
  for (let left = Number(rounds); left > 0; left--) closed += await round(side);
  process.stdout.write(String(closed));
}

void main(...process.argv.slice(2));
