import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.io.UncheckedIOException;
import java.nio.file.FileAlreadyExistsException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashSet;
import java.util.Set;
import java.util.regex.Pattern;
import org.junit.jupiter.api.extension.ConditionEvaluationResult;
import org.junit.jupiter.api.extension.ExecutionCondition;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.TestWatcher;

/**
 * For curator.ts: several processes share the tests. The first one that creates the file
 * `CLASS.METHOD` runs that test, and writes the result into the file.
 */
public class SharedTests implements ExecutionCondition, TestWatcher {
  private static final Path RESULTS = Path.of(System.getProperty("tests.results"));
  private static final Pattern CHOSEN = Pattern.compile(System.getProperty("tests.chosen"));
  private static final int SAMPLE = Integer.getInteger("tests.sample");

  /** A test with parameters asks several times. */
  private final Set<Path> own = new HashSet<>();
  private long begunAt;

  @Override
  public ConditionEvaluationResult evaluateExecutionCondition(ExtensionContext context) {
    begunAt = System.currentTimeMillis();
    return context.getTestMethod().isEmpty() || claim(fileOf(context))
        ? ConditionEvaluationResult.enabled(null)
        : ConditionEvaluationResult.disabled(null);
  }

  @Override
  public void testSuccessful(ExtensionContext context) {
    report(context, "passed", "");
  }

  @Override
  public void testAborted(ExtensionContext context, Throwable cause) {
    report(context, "skipped", "");
  }

  @Override
  public void testFailed(ExtensionContext context, Throwable cause) {
    StringWriter stack = new StringWriter();
    cause.printStackTrace(new PrintWriter(stack));
    report(context, "failed", stack.toString());
  }

  private boolean claim(Path file) {
    String name = file.getFileName().toString();
    if (!CHOSEN.matcher(name).find() || name.hashCode() % SAMPLE != 0) return false;
    try {
      return own.contains(file) || own.add(Files.createFile(file));
    } catch (FileAlreadyExistsException taken) {
      return false;
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  private void report(ExtensionContext context, String result, String details) {
    String text = result + " after " + (System.currentTimeMillis() - begunAt) + " ms\n" + details;
    try {
      Files.writeString(fileOf(context), text, StandardOpenOption.APPEND);
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  private static Path fileOf(ExtensionContext context) {
    String group = context.getRequiredTestClass().getSimpleName();
    return RESULTS.resolve(group + "." + context.getRequiredTestMethod().getName());
  }
}
