// ZooKeeper's classic leader election. Each candidate creates an ephemeral sequential node, and the
// lowest one leads. Every other watches only the node before its own.
// Usage: npm install node-zookeeper-client; node zk-election.ts NAME
import zookeeper from 'node-zookeeper-client';

const name = process.argv[2] ?? `${process.pid}`;
const client = zookeeper.createClient(process.env['QUORATE_TARGETS'] ?? '127.0.0.1:5555');
let own = '';

// Without a connection, the session may expire, and then another candidate leads.
client.on('disconnected', () => console.log(`${name} stops until it is connected`));
client.on('connected', () => (own === '' ? join() : check()));
client.on('expired', () => process.exit(1));
client.connect();
// This deletes the node at once, so the next candidate need not wait for the session's timeout.
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => client.close());

function join(): void {
  const mode = zookeeper.CreateMode.EPHEMERAL_SEQUENTIAL;
  client.mkdirp('/election', () => {
    client.create('/election/n', Buffer.from(name), mode, (error, path) => {
      // The node may exist all the same. It disappears with the session.
      if (error) throw error;
      own = path.slice('/election/'.length);
      check();
    });
  });
}

/** After the loss of the connection, it is called again. */
function check(): void {
  client.getChildren('/election', (error, nodes) => {
    if (error) return;
    const place = nodes.sort().indexOf(own);
    if (place === -1) throw new Error(`somebody has deleted ${own}`);
    console.log(place === 0 ? `${name} leads` : `${name} waits for ${nodes[place - 1]}`);
    if (place === 0) return;
    client.exists(`/election/${nodes[place - 1]}`, check, (lost, stat) => lost || stat || check());
  });
}
