package org.awaitility;

import java.time.Duration;
import java.util.concurrent.Callable;

/** For curator.ts: what Curator's tests use of this library, which Debian does not have. */
public class Awaitility {
  public interface Assertion {
    void run() throws Exception;
  }

  private Duration limit = Duration.ofSeconds(10);

  public static Awaitility await(String... description) {
    return new Awaitility();
  }

  public Awaitility atMost(Duration limit) {
    this.limit = limit;
    return this;
  }

  public Awaitility pollInterval(Duration interval) {
    return this;
  }

  public Awaitility pollInSameThread() {
    return this;
  }

  public void until(Callable<Boolean> condition) {
    untilAsserted(() -> org.junit.jupiter.api.Assertions.assertTrue(condition.call()));
  }

  public void untilAsserted(Assertion assertion) {
    long end = System.nanoTime() + limit.toNanos();
    for (; ; ) {
      try {
        Thread.sleep(100);
        assertion.run();
        return;
      } catch (AssertionError notYet) {
        if (System.nanoTime() > end) throw notYet;
      } catch (Exception error) {
        throw new IllegalStateException(error);
      }
    }
  }
}
