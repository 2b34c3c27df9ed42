package weir.testing;

import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ExtensionContext.Store;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.platform.commons.support.AnnotationSupport;
import org.opentest4j.TestAbortedException;

/** Starts and stops the brokers of {@link WeirTest}. */
final class WeirExtension
    implements BeforeAllCallback,
        AfterAllCallback,
        BeforeEachCallback,
        AfterTestExecutionCallback,
        AfterEachCallback,
        ParameterResolver {
  @WeirTest
  private static final class Defaults {}

  WeirExtension() {}

  @Override
  public void beforeAll(ExtensionContext context) {
    broker(context);
  }

  @Override
  public void afterAll(ExtensionContext context) {
    Weir own = store(context).remove(Weir.class, Weir.class);
    if (own != null) {
      own.close();
    }
  }

  @Override
  public void beforeEach(ExtensionContext context) {
    if (context.getExecutionMode() == ExecutionMode.CONCURRENT) {
      return; // other tests are using the broker, so its faults are checked after the class
    }
    Weir kafka = broker(context);
    WeirTest options = options(annotated(context).orElseThrow());
    if (options.reset() && kafka.canReset()) {
      if (options.resetAllMembers()) {
        kafka.resetAllMembers();
      } else {
        kafka.reset();
      }
    }
    store(context).put(Fault.class, kafka.ownFaults());
  }

  /** Runs before the methods with {@code @AfterEach}: some findings end when their clients close. */
  @Override
  public void afterTestExecution(ExtensionContext context) {
    reportIfFailed(context);
  }

  private static void reportIfFailed(ExtensionContext context) {
    context.getExecutionException().filter(e -> !(e instanceof TestAbortedException)).ifPresent(e -> report(context, e));
  }

  /** Prints the log and the summary, once for each test. */
  private static void report(ExtensionContext context, Throwable cause) {
    if (store(context).get(Finding.class) == null) {
      store(context).put(Finding.class, true);
      Weir kafka = broker(context);
      String url = kafka.controlUrl();
      String summary = Findings.summary(url);
      System.err.print("log of the Kafka broker:\n" + Findings.brief(kafka.log() + "\n") + summary);
      Findings.pauseIfAsked(url == null ? List.of() : List.of(url), cause);
    }
  }

  /** Removes the faults that the test has added. */
  @Override
  public void afterEach(ExtensionContext context) {
    reportIfFailed(context);
    List<?> earlier = store(context).remove(Fault.class, List.class);
    if (earlier == null) {
      return;
    }
    List<Fault> added = broker(context).ownFaults();
    added.removeAll(earlier);
    try {
      Fault.removeAll(added);
    } catch (AssertionError | WeirException e) {
      if (context.getExecutionException().isEmpty()) {
        report(context, e);
        throw e;
      }
      // A test that has failed or was aborted keeps its own result.
      context.getExecutionException().get().addSuppressed(e);
    }
  }

  @Override
  public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
    return parameter.getParameter().getType() == Weir.class;
  }

  @Override
  public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
    return broker(context);
  }

  /** Starts the broker at its first use: with PER_CLASS, the constructor runs before beforeAll. */
  private static Weir broker(ExtensionContext context) {
    ExtensionContext owner = owner(annotated(context).orElseThrow());
    return store(owner).getOrComputeIfAbsent(Weir.class, key -> openUnwatched(options(owner)), Weir.class);
  }

  /** Only the tests of its own class show the summary of a broker. */
  private static Weir openUnwatched(WeirTest options) {
    Weir kafka = open(options);
    Findings.forget(kafka.controlUrl());
    return kafka;
  }

  private static Weir open(WeirTest options) {
    if (System.getenv("WEIR_ADDRESSES") != null) {
      Weir kafka = Weir.connect();
      if (!options.secure().isEmpty() && kafka.security().isEmpty()) {
        throw new WeirException(
            "the test needs a broker with --secure, and WEIR_ADDRESSES has no field security");
      }
      return kafka;
    }
    Weir.Builder builder = Weir.builder().nodes(options.nodes()).inheritEnv(options.inheritEnv());
    if (!options.fixtures().isEmpty()) {
      builder.fixtures(Path.of(options.fixtures()));
    }
    if (!options.emulate().isEmpty()) {
      builder.emulate(options.emulate());
    }
    if (!options.secure().isEmpty()) {
      builder.secure(options.secure());
    }
    for (String setting : options.settings()) {
      builder.arguments("--set", setting);
    }
    return builder.start();
  }

  /** Returns a store that does not inherit the values of enclosing contexts. */
  private static Store store(ExtensionContext context) {
    return context.getStore(Namespace.create(WeirExtension.class, context.getUniqueId()));
  }

  /** Returns the class whose broker an annotated class uses: itself or an enclosing one. */
  private static ExtensionContext owner(ExtensionContext annotated) {
    List<Object> wanted = brokerOptions(options(annotated));
    boolean isDefault = wanted.equals(brokerOptions(Defaults.class.getAnnotation(WeirTest.class)));
    return annotated
        .getParent()
        .flatMap(WeirExtension::annotated)
        .map(WeirExtension::owner)
        .filter(outer -> isDefault || wanted.equals(brokerOptions(options(outer))))
        .orElse(annotated);
  }

  private static List<Object> brokerOptions(WeirTest o) {
    return List.of(o.fixtures(), o.emulate(), o.nodes(), List.of(o.settings()), o.secure(), o.inheritEnv());
  }

  /** Returns the innermost context whose class has the annotation. */
  private static Optional<ExtensionContext> annotated(ExtensionContext context) {
    if (options(context) != null) {
      return Optional.of(context);
    }
    return context.getParent().flatMap(WeirExtension::annotated);
  }

  /** Returns the annotation of the context's own class, or null. */
  private static WeirTest options(ExtensionContext context) {
    return AnnotationSupport.findAnnotation(context.getElement(), WeirTest.class).orElse(null);
  }
}
