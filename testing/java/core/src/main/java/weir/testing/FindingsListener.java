package weir.testing;

import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;

/**
 * Prints a summary after a failed test whose broker is not from {@link WeirTest}, such as Spring's
 * embedded one. The JUnit Platform loads this class as a service, so that no test needs a change.
 */
public final class FindingsListener implements TestExecutionListener {
  /** Only the JUnit Platform calls this. */
  public FindingsListener() {}

  @Override
  public void executionStarted(TestIdentifier test) {
    if (test.isTest()) {
      Findings.testStarted();
    }
  }

  @Override
  public void executionFinished(TestIdentifier test, TestExecutionResult result) {
    boolean hasFailed = result.getStatus() == TestExecutionResult.Status.FAILED;
    String type =
        test.getSource()
            .filter(MethodSource.class::isInstance)
            .map(source -> ((MethodSource) source).getClassName().replaceAll(".*[.$]", "") + ".")
            .orElse("");
    Findings.testFinished(type + test.getDisplayName(), hasFailed, result.getThrowable().orElse(null));
  }
}
