package org.apache.curator.test;

import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

/**
 * For curator.ts: replaces Curator's class of this name, which starts ZooKeeper. This one passes the
 * connections on to a running Quorate. To stop it closes them, and a new server empties the tree.
 */
class ZooKeeperServerEmbeddedAdapter implements ZooKeeperMainFace {
  private static final InetAddress HOST = InetAddress.getLoopbackAddress();
  private static final int PORT = Integer.getInteger("quorate.port");

  private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();
  private ServerSocket listener;
  private Thread accepting;

  @Override
  public void start(QuorumPeerConfigBuilder builder) {
    InstanceSpec spec = builder.getInstanceSpec();
    try {
      if (new File(spec.getDataDirectory(), "used").mkdirs()) emptyTree();
      int port = Integer.parseInt(builder.buildProperties().getProperty("clientPort"));
      listener = new ServerSocket(port, 100, HOST);
    } catch (Exception error) {
      throw new FailedServerStartException(error);
    }
    accepting = runUntilClosed(
        () -> {
          for (; ; ) {
            Socket client = listener.accept();
            Socket server = new Socket(HOST, PORT);
            pass(client, server);
            pass(server, client);
          }
        });
  }

  @Override
  public int getClientPort() {
    return listener.getLocalPort();
  }

  @Override
  public void kill() {
    try {
      listener.close();
      // Only then is the port free.
      accepting.join();
      for (Socket socket : sockets) socket.close();
    } catch (IOException | InterruptedException error) {
      throw new IllegalStateException(error);
    }
  }

  @Override
  public void close() {
    kill();
  }

  private void pass(Socket from, Socket to) throws IOException {
    sockets.add(from);
    from.setTcpNoDelay(true);
    runUntilClosed(
        () -> {
          try (to) {
            from.getInputStream().transferTo(to.getOutputStream());
          }
        });
  }

  private interface Work {
    void run() throws IOException;
  }

  private static Thread runUntilClosed(Work work) {
    Runnable task =
        () -> {
          try {
            work.run();
          } catch (IOException closed) {
            // Every connection ends like this.
          }
        };
    Thread thread = new Thread(task);
    thread.setDaemon(true);
    thread.start();
    return thread;
  }

  private static void emptyTree() throws Exception {
    try (ZooKeeper client = new ZooKeeper("127.0.0.1:" + PORT, 40_000, event -> {})) {
      client.addAuthInfo("digest", "curator-test".getBytes());
      for (String name : client.getChildren("/", false)) {
        if (!name.equals("zookeeper")) delete(client, "/" + name);
      }
      client.setACL("/", ZooDefs.Ids.OPEN_ACL_UNSAFE, -1);
    }
  }

  private static void delete(ZooKeeper client, String path) throws Exception {
    try {
      for (String name : client.getChildren(path, false)) delete(client, path + "/" + name);
      client.delete(path, -1);
    } catch (KeeperException.NoNodeException gone) {
      // A container, or the node of a session that has ended.
    }
  }
}
