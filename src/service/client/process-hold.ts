/**
 * Keeps the process alive while a caller waits for any of its clients. Their sockets and timers do
 * not, so that a program ends without closing its clients.
 */

/** The longest delay that Node's timers support. */
const foreverMillis = 2 ** 31 - 1;

/** How many clients keep the process alive, and the one timer by which they do. */
let holders = 0;
let timer: ReturnType<typeof setInterval> | undefined;

/** Returns a switch for one client: true keeps this process alive, false lets it exit. */
export function holdProcess(): (isWanted: boolean) => void {
  let isHeld = false;
  return (isWanted) => {
    if (isWanted === isHeld) return;
    isHeld = isWanted;
    holders += isWanted ? 1 : -1;
    if (holders === 0) clearInterval(timer);
    else if (isWanted && holders === 1) timer = setInterval(() => {}, foreverMillis);
  };
}
