/**
 * What gRPC needs of HTTP/2: one request and its response. `node:http2` implements it in a server
 * (api/http/http2-session.ts), a bare socket for our library (api/http/socket-call.ts),
 * and the simulator in tests.
 */

/** By their names in lower case. */
export type Headers = Readonly<Record<string, string | undefined>>;

/** One request and its response. */
export interface Http2Stream {
  readonly headers: Headers;
  /** The same as a list: name, value, name, … */
  readonly rawHeaders: readonly string[];
  /** Sends the headers of the response. @param isLast it has no body */
  respond(headers: Headers, isLast: boolean): void;
  /** Sends part of the body. The bytes must not change afterwards. */
  send(bytes: Uint8Array): void;
  /** Ends the response after its body. */
  end(trailers: Headers): void;
  /** While a stream is paused, the client may only send the rest of its window. That still
   * arrives as `data`. */
  setPaused(isPaused: boolean): void;
  /** Makes that window at least this large, for all streams of the connection. */
  widen(bytes: number): void;
  /** Whether its response is behind another one of HTTP/1.1, whose memory it must not take. If so,
   * `then` is called when it is the first. */
  waitsForTurn?(then: () => void): boolean;
}

/** Gets the events of a stream. None comes during a call of the stream. */
export interface StreamListener {
  /** Part of the request's body. The bytes are a view of what the socket has read. */
  data(bytes: Uint8Array): void;
  /** The request is complete. */
  ended(): void;
  /** This many bytes of the response have left. */
  sent(bytes: number): void;
  /** The last event: the response was sent, the client has cancelled, or the connection is gone. */
  closed(): void;
}
