package org.apache.curator.test;

import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

/**
 * For curator.ts: replaces Curator's class of this name, which starts ZooKeeper. A member of an
 * ensemble becomes a process of Quorate. That would be too slow for the hundreds of single servers,
 * so these pass their connections on to one running Quorate. To stop closes the connections, and a
 * new server empties the tree.
 */
class ZooKeeperServerEmbeddedAdapter implements ZooKeeperMainFace {
  private static final InetAddress HOST = InetAddress.getLoopbackAddress();
  private static final int PORT = Integer.getInteger("quorate.port");

  private static String containerMillis = "default";

  static {
    Runnable stop = () -> ProcessHandle.current().children().forEach(ProcessHandle::destroyForcibly);
    Runtime.getRuntime().addShutdownHook(new Thread(stop));
  }

  private final Set<Socket> sockets = ConcurrentHashMap.newKeySet();
  private ServerSocket listener;
  private Thread accepting;
  private Process member;
  private int port;

  @Override
  public void start(QuorumPeerConfigBuilder builder) {
    try {
      Properties settings = builder.buildProperties();
      port = Integer.parseInt(settings.getProperty("clientPort"));
      List<String> peers = new ArrayList<>();
      for (String name : settings.stringPropertyNames()) {
        if (name.startsWith("server.")) peers.add(settings.getProperty(name).split(";")[1]);
      }
      File data = new File(builder.getInstanceSpec().getDataDirectory(), "quorate");
      if (peers.isEmpty()) startSingle(data);
      else startMember(data, peers);
    } catch (Exception error) {
      throw new FailedServerStartException(error);
    }
  }

  private void startMember(File data, List<String> peers) throws Exception {
    member = quorate("start", "--id", "server" + port, "--listen", "127.0.0.1:" + port, "--data",
        data.getPath(), "--peers", String.join(",", peers), "--expect", "" + peers.size(),
        "--no-mdns", "--log-level", "warn");
    while (stateOf("127.0.0.1:" + port) == null) {
      if (!member.isAlive()) throw new IOException("the server has ended");
      Thread.sleep(100);
    }
    // When all run, the tests expect an ensemble that works.
    if (peers.stream().anyMatch(peer -> stateOf(peer) == null)) return;
    for (String peer : peers) {
      while (!String.valueOf(stateOf(peer)).matches("(?s).*Mode: (leader|follower).*")) {
        Thread.sleep(100);
      }
    }
  }

  /** The answer to `srvr`; null: that server does not run. */
  private static String stateOf(String address) {
    try (Socket socket = new Socket(HOST, Integer.parseInt(address.split(":")[1]))) {
      socket.getOutputStream().write("srvr".getBytes());
      return new String(socket.getInputStream().readAllBytes());
    } catch (IOException rejected) {
      return null;
    }
  }

  private void startSingle(File data) throws Exception {
    if (data.mkdirs()) emptyTree();
    String asked = System.getProperty("znode.container.checkIntervalMs", "default");
    if (!asked.equals(containerMillis)) {
      Process setting = quorate("policy", "set", "container-ms=" + asked, "-t", "127.0.0.1:" + PORT);
      if (setting.waitFor() != 0) throw new IOException("the policy was not set");
      containerMillis = asked;
    }
    listener = new ServerSocket(port, 100, HOST);
    port = listener.getLocalPort();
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
    return port;
  }

  @Override
  public void kill() {
    try {
      if (member != null) member.destroyForcibly().onExit().join();
      if (listener == null) return;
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

  private static Process quorate(String... words) throws IOException {
    List<String> command = new ArrayList<>(List.of(words));
    command.add(0, System.getProperty("quorate.node"));
    command.add(1, System.getProperty("quorate.program"));
    return new ProcessBuilder(command).inheritIO().start();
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
      // One test leaves 65,000 nodes. So the leaves are deleted without waiting for each.
      for (String name : client.getChildren(path, false)) {
        client.delete(path + "/" + name, -1, (error, deleted, context) -> {}, null);
      }
      for (String name : client.getChildren(path, false)) delete(client, path + "/" + name);
      client.delete(path, -1);
    } catch (KeeperException.NoNodeException gone) {
      // A container, or the node of a session that has ended.
    }
  }
}
