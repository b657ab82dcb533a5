import { VirtualTime } from '@barnabas/common';
import type { internal } from '@barnabas/protocol';
import type { PeerMessage } from '../peer-message.js';
import { Link } from './link.js';
import type { LinkStream } from './link.js';

class FakeStream implements LinkStream {
  readonly written: internal.RaftMessage[] = [];
  cancelled = false;
  bufferedBytes = 0;
  write(message: internal.RaftMessage): void {
    this.written.push(message);
  }
  cancel(): void {
    this.cancelled = true;
  }
}

const SELF = { id: 1, directoryId: 'one' };
const PEER = { id: 2, directoryId: 'two' };
const outbound = { from: 1, fromDirectory: 'one', to: 2, toDirectory: 'two', term: 3 };
const inbound = { from: 2, fromDirectory: 'two', to: 1, toDirectory: 'one', term: 3 };
const message = { type: 'heartbeat', ...outbound, commitIndex: 4, round: 5 } as const;
const response: internal.RaftMessage = {
  term: 3,
  body: { $case: 'heartbeatResponse', heartbeatResponse: { round: 5 } },
};

describe('Link', () => {
  const setUp = () => {
    const time = new VirtualTime();
    const received: PeerMessage[] = [];
    return { time, received, link: new Link(SELF, PEER, time, (one) => received.push(one)) };
  };

  it('a Raft peer link sends on the newest stream, receives on all, and drops messages while it has none', () => {
    const { link, received } = setUp();
    const [old, recent] = [new FakeStream(), new FakeStream()];
    const expected = { type: 'heartbeatResponse', ...inbound, round: 5 };
    link.send(message);
    link.onMessage(old, response);
    link.attach(old);
    link.send(message);
    link.attach(recent);
    link.send(message);
    expect([old.written.length, recent.written.length]).toEqual([1, 1]);
    link.onMessage(old, response);
    link.onMessage(recent, response);
    expect(received).toEqual([expected, expected]);
    link.detach(recent);
    link.send(message);
    expect([old.written.length, recent.written.length, link.isEmpty]).toEqual([2, 1, false]);
    link.detach(old);
    link.send(message);
    link.onMessage(old, response);
    expect([old.written.length, received.length, link.isEmpty]).toEqual([2, 2, true]);
  });

  it('a Raft peer link cancels the oldest streams when a peer opens too many', () => {
    const { link } = setUp();
    const streams = Array.from({ length: 6 }, () => new FakeStream());
    for (const stream of streams) link.attach(stream);
    expect(streams.map(({ cancelled }) => cancelled)).toEqual([true, true, false, false, false, false]);
    link.close();
    expect(streams.every(({ cancelled }) => cancelled)).toBe(true);
  });

  it('a Raft peer link drops messages while the peer is not reading, so that memory stays bounded', () => {
    const { link } = setUp();
    const stream = new FakeStream();
    link.attach(stream);
    stream.bufferedBytes = 9 << 20;
    link.send(message);
    expect(stream.written).toEqual([]);
    stream.bufferedBytes = 0;
    link.send(message);
    expect(stream.written).toHaveLength(1);
  });

  it('a Raft peer link sends the first message after an idle period', () => {
    const { link, time } = setUp();
    const stream = new FakeStream();
    link.attach(stream);
    link.send(message);
    time.advance(60_000);
    link.send(message);
    expect([stream.written.length, stream.cancelled]).toEqual([2, false]);
  });

  it('a Raft peer link cancels a stream that stops receiving responses', () => {
    const { link, time } = setUp();
    const stream = new FakeStream();
    link.attach(stream);
    for (let second = 0; second < 20; second++) {
      link.send(message);
      time.advance(1_000);
      if (second < 10) link.onMessage(stream, response);
      if (second === 14) expect(stream.cancelled).toBe(false);
    }
    expect(stream.cancelled).toBe(true);
    link.close();
  });
});
