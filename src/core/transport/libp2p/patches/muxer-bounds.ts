/**
 * Limits what a connection may cost after its key was proved, where Yamux has no limit: streams
 * that are opened and dropped without a request (measured: 24 bytes cost 75 µs), and replies to
 * pings that the other side never reads. No honest peer exceeds these limits.
 *
 * This is a defence, and uses internals of @libp2p/yamux (pinned). If they are missing, the
 * transport does not start.
 */

import type { MessageStream, Stream, StreamMuxer } from '@libp2p/interface';
import { yamux } from '@libp2p/yamux';
import { assert } from '../../../base/assert.ts';
import { quietLogger } from './quiet-logger.ts';

/** Most Yamux streams of one connection in each direction: one for each channel, and a few more. */
const streamsMax = 16;

/**
 * The settings of Yamux. Both ends of a connection must agree on how many streams it may carry.
 */
export const yamuxInit = {
  maxInboundStreams: streamsMax,
  maxOutboundStreams: streamsMax,
  // Yamux's ping measures the round trip, which Yamux needs to grow its windows. A missing answer
  // closes nothing.
  enableKeepAlive: true,
  streamOptions: {
    // A stream carries one window in each round trip. Windows start small and grow while they are
    // the limit. The largest window is also the longest frame that Yamux accepts.
    maxStreamWindowSize: 4 * 1024 * 1024,
    // Yamux must not close idle streams. Our own keepalives detect dead peers.
    inactivityTimeout: 0,
  },
} as const;

/** How many streams a peer may open and drop on one connection without agreeing on a protocol.
 * Above this, the connection is closed. */
const droppedStreamsMax = 64;

/** Most bytes that may wait for the socket, over all streams of a connection. Yamux stops each
 * stream when the socket is full, so honest peers stay below a few windows. */
const writeBytesMax = 64 * 1024 * 1024;

/** Internals of the muxer of @libp2p/yamux 8.0. */
interface Inside {
  sendFrame?: (header: unknown, data?: unknown) => boolean;
}

/**
 * Applies our limits to a dummy Yamux muxer. If the patches no longer fit the package, a server
 * then fails at its start, and not at each connection.
 * @throws AssertionError if this version of Yamux lacks the internals.
 */
export function assertMuxerCanBeBounded(): void {
  const log = quietLogger.forComponent('idle');
  const connection = Object.assign(new EventTarget(), { log }) as unknown as MessageStream;
  const muxer = yamux({ enableKeepAlive: false })().createStreamMuxer(connection);
  boundMuxer(muxer, connection);
}

/** Limits the write buffer of a Yamux connection. */
export function boundMuxer(muxer: StreamMuxer, connection: MessageStream): void {
  connection.maxWriteBufferLength = writeBytesMax;
  dropLateFrames(muxer as unknown as Inside, connection);
}

/** Drops Yamux's control frames once the connection is closed. Yamux sends them from `abort` and
 * from microtasks, and would throw where nobody catches it (trap 19 in docs/dev/internals.md). */
function dropLateFrames(muxer: Inside, connection: MessageStream): void {
  const { sendFrame } = muxer;
  assert(sendFrame !== undefined, 'install the pinned version of @libp2p/yamux with npm ci');
  muxer.sendFrame = (header, data) => {
    const { writeStatus } = connection as Stream;
    const isClosed = writeStatus === 'closing' || writeStatus === 'closed';
    return isClosed && data === undefined ? false : sendFrame.call(muxer, header, data);
  };
}

/** Makes a function that watches the inbound streams of one connection. It calls `violated` if the
 * other side drops too many streams before it has asked for a protocol. */
export function streamCounter(violated: (error: Error) => void): (stream: Stream) => void {
  let dropped = 0;
  return (stream) => {
    stream.addEventListener('close', () => {
      if (stream.protocol !== '') return;
      dropped += 1;
      if (dropped > droppedStreamsMax) {
        violated(new Error(`${dropped} streams were dropped before they asked for a protocol`));
      }
    });
  };
}
