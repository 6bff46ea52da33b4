// Live configuration. `live-config.ts NAME=VALUE…` changes several settings at once.
// `live-config.ts` prints the settings whenever they change. It never sees half of a change.
import { asText, connect } from 'quorate';

const prefix = 'config/';
const changes = process.argv.slice(2).map((word) => {
  const [name, ...value] = word.split('=');
  return { put: prefix + name, value: value.join('=') };
});
const client = await connect();
if (changes.length > 0) {
  await client.txn({ do: changes });
} else {
  // `config.get(key)` needs no request, and keeps its values during an outage.
  const config = await client.liveMap({ prefix });
  for await (const now of config.changes()) {
    const settings = [...now].map(([key, value]) => `${key}=${asText(value)}`);
    console.log(settings.sort().join(' ') || 'no settings');
  }
}
await client.close();
