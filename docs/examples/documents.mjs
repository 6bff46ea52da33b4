/**
 * Shared documents with Yjs (npm install yjs). Start any number of these programs. Each document
 * lives in one of them, and no confirmed edit is lost when that one dies.
 *
 * Usage: node documents.mjs [PORT]
 * POST /NAME applies the Yjs update in the body. GET /NAME returns the document as one update.
 */

import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { connect } from 'quorate';
import * as Y from 'yjs';

const client = await connect({ join: true });
const documents = client.entities('documents', {
  load({ storage }) {
    const [doc, updates] = [new Y.Doc(), storage.list()];
    for (const update of updates.values()) Y.applyUpdate(doc, update);
    return { doc, count: updates.size };
  },
  methods: {
    read: ({ doc }) => Y.encodeStateAsUpdate(doc),
    edit(state, update, { storage }) {
      Y.applyUpdate(state.doc, update);
      storage.put(`update/${++state.count}`, update);
      if (state.count < 100) return;
      // One value replaces the updates, so a document may have 1 MB.
      storage.deleteAll();
      storage.put('all', Y.encodeStateAsUpdate(state.doc));
    },
  },
  unload: ({ doc }) => doc.destroy(),
});

const web = createServer(async (request, response) => {
  try {
    const document = documents.get(request.url.slice(1));
    const isEdit = request.method === 'POST';
    response.end(await (isEdit ? document.edit(await buffer(request)) : document.read()));
  } catch (error) {
    response.writeHead(error.code === 'HANDLER_FAILED' ? 400 : 503).end(`${error.message}\n`);
  }
}).listen(Number(process.argv[2] ?? 8080), () => console.log('listening'));

await new Promise((stop) => process.once('SIGINT', stop).once('SIGTERM', stop));
await new Promise((closed) => web.close(closed));
await client.close();
