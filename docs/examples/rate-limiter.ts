// A rate limiter. `rate-limiter.ts PORT LIMIT SECONDS` runs a web server. All such servers together
// allow LIMIT requests for each path in a window of SECONDS, which the first request opens.
import { createServer } from 'node:http';
import { connect } from 'quorate';

const [port = 8080, limit = 10, seconds = 60] = process.argv.slice(2).map(Number);
const client = await connect();
const server = createServer(async (request, response) => {
  const [path] = (request.url ?? '/').split('?');
  try {
    // The counter is deleted at the end of its window.
    const count = await client.add(`requests${path}`, 1, { ttlMillis: seconds * 1000 });
    if (count <= limit) response.end('allowed\n');
    else response.writeHead(429).end('too many requests\n');
  } catch (error) {
    response.writeHead(503).end(`${error}\n`);
  }
});
server.listen(port, '127.0.0.1', () => console.log(`listening on port ${port}`));
