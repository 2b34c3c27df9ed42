package weir.testing.spring;

import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;

/**
 * Explains the failure of {@code @EmbeddedKafka} before Spring for Apache Kafka 3.1. There,
 * EmbeddedKafkaBroker is a class and not an interface, so one jar cannot serve both.
 */
public final class ReleaseListener implements TestExecutionListener {
  /** Only the JUnit Platform calls this. */
  public ReleaseListener() {}

  @Override
  public void executionFinished(TestIdentifier test, TestExecutionResult result) {
    Throwable cause = result.getThrowable().orElse(null);
    for (int depth = 0; cause != null && depth < 20; depth++, cause = cause.getCause()) {
      if (cause instanceof NoClassDefFoundError && String.valueOf(cause.getMessage()).startsWith("kafka/")) {
        System.err.println(
            "weir: weir-testing-spring does not have Kafka's class " + cause.getMessage() + ". For "
                + "@EmbeddedKafka on Spring Boot 3.1 or earlier, use the dependency weir-testing-spring2.");
        return;
      }
    }
  }
}
