/**
 * What gRPC needs of HTTP/2: one request and its response. `node:http2` implements this interface
 * in a server (api/http/http2-session.ts), and the simulator in tests.
 */

/** HTTP headers, by their names in lower case. */
export type Headers = Readonly<Record<string, string | undefined>>;

/** An HTTP/2 stream at the server: one request and its response. */
export interface Http2Stream {
  readonly headers: Headers;
  /** The headers of the request as a list: name, value, name, … */
  readonly rawHeaders: readonly string[];
  /** Sends the headers of the response. @param isLast the response has no body */
  respond(headers: Headers, isLast: boolean): void;
  /** Sends a part of the response's body. The bytes must not change afterwards. */
  send(bytes: Uint8Array): void;
  /** Ends the response after its body. */
  end(trailers: Headers): void;
  /** Pauses or resumes the request. While it is paused, the client may only send the rest of its
   * flow-control window. Those bytes still arrive as `data`. */
  setPaused(isPaused: boolean): void;
  /** Raises the flow-control window to at least `bytes`, for all streams of the connection. */
  widen(bytes: number): void;
  /** Whether the response is queued behind another response on an HTTP/1.1 connection, and so must
   * not take the memory which that response needs. If so, `then` is called when this response is
   * the first. */
  waitsForTurn?(then: () => void): boolean;
}

/** Gets the events of an `Http2Stream`. No event is delivered from within a method of the
 * stream. */
export interface StreamListener {
  /** Called with a part of the request's body. The bytes are a view of what the socket has read. */
  data(bytes: Uint8Array): void;
  /** Called when the whole request has arrived. */
  ended(): void;
  /** Called when this many bytes of the response have been written to the connection. */
  sent(bytes: number): void;
  /** The last event: the response was sent, the client has cancelled, or the connection is gone. */
  closed(): void;
}
