/**
 * The view of who causes the load of the whole cluster: slow programs, clients, prefixes and slow
 * requests.
 */

import type { VNode } from 'preact';
import { utf8Text } from '../../../core/base/text/byte-text.ts';
import { excerpt } from '../../../core/base/text/excerpts.ts';
import { sizeText } from '../../../core/base/text/units.ts';
import { Confirm, type Run } from './confirm.tsx';
import {
  Answer,
  Button,
  Card,
  Choice,
  dialog,
  Headline,
  MissingServers,
  ReadOnlyNote,
  Table,
  useMayWrite,
} from './parts.tsx';
import { go, href, useRoute } from './route.ts';
import { call, type ResponseOf, useLive } from './server.ts';
import { counted, duration, number, shown, shownText } from './text.ts';

type Top = ResponseOf<'top'>;
type Client = Top['clients'][number];

const sortOrders: Readonly<Record<string, string>> = {
  requests: 'Requests',
  bytes: 'Bytes',
  watches: 'Watches',
};

/** The console's view of the clients, prefixes and requests that cause the most load. */
export function TopView(): VNode {
  const { show = '' } = useRoute().params;
  const sortBy = Object.hasOwn(sortOrders, show) ? show : 'requests';
  return (
    <>
      <Headline title="Top">
        Who causes the load of the whole cluster. Rates are those of the last 5 to 10 seconds.
      </Headline>
      <ReadOnlyNote />
      <div class="toolbar">
        <Choice
          label="Order"
          options={sortOrders}
          value={sortBy}
          choose={(to) => go({ show: to })}
        />
      </div>
      <Answer to={useLive('top', { sortBy })}>
        {(top) => (
          <>
            <MissingServers of={top.missing} />
            <SlowPrograms {...top} />
            <Clients {...top} />
            <Busiest {...top} />
            <Largest {...top} />
            <Slowest {...top} />
          </>
        )}
      </Answer>
    </>
  );
}

function SlowPrograms({ slowPrograms }: Top): VNode {
  const heads = ['Program', 'Slowest method or handler', 'Took>', 'Runs>', 'Mean>', 'Loop delay>'];
  return (
    <Card title="Slow programs of the last minute">
      <Table label="List of slow programs" heads={heads} empty="No program has reported slow work.">
        {slowPrograms.map(({ name, user, server, workload }) => (
          <tr key={name}>
            <th scope="row">
              <a class="mono id" href={href('fleet', { q: utf8Text(name) })}>
                {shownText(name)}
              </a>
              <small>
                {shownText(user) || 'no login'}, at {server}
              </small>
            </th>
            <td class="mono wrap">{shownText(workload.slowest) || '–'}</td>
            <td class="number">{workload.runs > 0 ? duration(workload.slowestMillis) : '–'}</td>
            <td class="number">{number(workload.runs)}</td>
            <td class="number">{workload.runs > 0 ? duration(workload.meanMillis) : '–'}</td>
            <td class="number">{duration(workload.delayMillis)}</td>
          </tr>
        ))}
      </Table>
      {slowPrograms.length > 0 && (
        <small>
          A long loop delay means that the program blocks its event loop, or lacks CPU, so that all
          its work waits. Without one, the slow method waits for something outside.
        </small>
      )}
    </Card>
  );
}

function Clients({ clients, connections, requestsPerSecond }: Top): VNode {
  // The rows use `Button`, not `Opens`. Each new `Opens` would open the page's event stream again,
  // and that connection would show up as another new row.
  const mayWrite = useMayWrite();
  const rates = ['Requests/s>', 'Errors/s>', 'Bytes/s>'];
  const heads = ['Client', ...rates, 'Watches>', 'Protocol', 'Server', 'Action>'];
  const totals = `${counted(connections, 'connection')}, ${number(requestsPerSecond)} requests/s`;
  return (
    <Card title="Clients" aside={<span class="muted">{totals}</span>}>
      <Table label="List of clients" heads={heads} empty="No client is connected.">
        {clients.map((one) => (
          <tr key={`${one.server} ${one.address} ${one.protocol} ${one.user}`}>
            <th scope="row">
              <Who {...one} />
            </th>
            <td class="number">{number(one.requestsPerSecond)}</td>
            <td class="number">{number(one.errorsPerSecond)}</td>
            <td class="number">{sizeText(one.bytesPerSecond)}</td>
            <td class="number">{number(one.watches)}</td>
            <td>{one.protocol}</td>
            <td>{one.server}</td>
            <td class="number">
              <Button
                aria-label={`Disconnect ${one.address}`}
                disabled={!mayWrite || one.isClosed}
                onClick={() => dialog.set(<Disconnect {...one} />)}
              >
                Disconnect…
              </Button>
            </td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function Disconnect({ address, server }: Client): VNode {
  const run: Run = async (signal) =>
    (await call('disconnectClient', { address, server }, signal)).message;
  return (
    <Confirm title={`Disconnect ${address}?`} verb="Disconnect" isDangerous run={run}>
      <p>
        {server} closes this connection. Its open writes may still take effect. Its session, leases,
        locks and ephemeral znodes stay, unless it stays away until they expire.
      </p>
      <p>Most clients connect again at once. To stop one, limit its user or revoke a permission.</p>
    </Confirm>
  );
}

function Busiest({ busiest }: Top): VNode {
  const heads = ['Prefix', 'Requests/s>', 'Bytes/s>', 'Main client'];
  return (
    <Card title="Busiest prefixes">
      <Table label="List of busy prefixes" heads={heads} empty="Nobody reads or writes.">
        {busiest.map(({ space, prefix, requestsPerSecond, bytesPerSecond, client }) => (
          <tr key={`${space} ${prefix}`}>
            <Prefix space={space} prefix={prefix} />
            <td class="number">{number(requestsPerSecond)}</td>
            <td class="number">{sizeText(bytesPerSecond)}</td>
            <td>{client && <Who {...client} />}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function Largest({ largest, isMeasuring }: Top): VNode {
  const empty = isMeasuring ? 'They are being measured.' : 'There is no data.';
  return (
    <Card title="Largest prefixes">
      <Table label="List of large prefixes" heads={['Prefix', 'Count>', 'Size>']} empty={empty}>
        {largest.map(({ space, prefix, count, bytes }) => (
          <tr key={`${space} ${prefix}`}>
            <Prefix space={space} prefix={prefix} />
            <td class="number">{number(count)}</td>
            <td class="number">{sizeText(bytes)}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function Slowest({ slowest }: Top): VNode {
  const heads = ['Request', 'Took>', 'Ago>', 'Client'];
  return (
    <Card title="Slowest requests of the last minute">
      <Table label="List of slow requests" heads={heads} empty="There was no request.">
        {slowest.map(({ operation, name, millis, agoMillis, client }, at) => (
          <tr key={at}>
            <th scope="row" class="wrap prefix">
              {operation}
              <small class="mono">{shown(excerpt(name, 0, 200))}</small>
            </th>
            <td class="number">{duration(millis)}</td>
            <td class="number">{Math.round(agoMillis / 1000)} s</td>
            <td>{client && <Who {...client} />}</td>
          </tr>
        ))}
      </Table>
    </Card>
  );
}

function Who({ address, user, isClosed }: Client): VNode {
  return (
    <>
      <span class="mono id">{address}</span>
      <small>
        {user || 'no login'}
        {isClosed && ', closed connections'}
      </small>
    </>
  );
}

function Prefix({ space, prefix }: { readonly space: string; readonly prefix: string }): VNode {
  return (
    <th scope="row" class="wrap prefix">
      <span class="mono">{prefix === '' ? '(all)' : shown(prefix)}</span>
      <small>{space}</small>
    </th>
  );
}
