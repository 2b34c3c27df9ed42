package weir.testing;

import java.io.IOException;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.TestTemplate;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.DynamicTestInvocationContext;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.ExtensionContext.Store;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.ReflectiveInvocationContext;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.platform.commons.support.AnnotationSupport;
import org.junit.platform.commons.support.HierarchyTraversalMode;
import org.junit.platform.commons.support.ReflectionSupport;
import org.opentest4j.TestAbortedException;

/**
 * Starts and stops the brokers of {@link WeirTest}. A test and its application are never on
 * different brokers, because of these invariants:
 *
 * <ol>
 *   <li>A class that hands out a broker outside a test is marked as sharing, with its nested classes.
 *   <li>A test decides once whether it shares. It has its own broker only if its class has no mark.
 *   <li>The shared broker is stored in the context of its {@link #owner}, whichever class has the mark.
 * </ol>
 */
final class WeirExtension
    implements BeforeAllCallback,
        BeforeEachCallback,
        AfterTestExecutionCallback,
        AfterEachCallback,
        InvocationInterceptor,
        ParameterResolver {
  private static final String SPRING = "org.springframework.test.context.junit.jupiter.SpringExtension";
  private static final String SHARES = "shares";

  @WeirTest
  private static final class Defaults {}

  /** Stops a broker with its context, also that of a skipped test, for which no callback runs. */
  @SuppressWarnings("deprecation") // before 5.13, JUnit closes only a CloseableResource
  private static final class Running implements Store.CloseableResource, AutoCloseable {
    final Weir kafka;

    Running(WeirTest options) {
      kafka = open(options);
      Findings.forget(kafka.controlUrl()); // only its own tests show the summary of a broker
    }

    @Override
    public void close() {
      kafka.close();
    }
  }

  /**
   * Prints the log and the summary, once for each context. JUnit closes it after all of the context's
   * code and before the broker, so it also sees the failures for which no callback runs.
   */
  @SuppressWarnings("deprecation") // as for Running
  private static final class Report implements Store.CloseableResource, AutoCloseable {
    private final ExtensionContext context;
    private final Weir kafka;
    private boolean isPrinted;

    Report(ExtensionContext context, Weir kafka) {
      this.context = context;
      this.kafka = kafka;
    }

    synchronized void print(Throwable cause) {
      if (isPrinted || cause instanceof TestAbortedException) {
        return;
      }
      isPrinted = true;
      String url = kafka.controlUrl();
      String test = context.getTestClass().map(Class::getSimpleName).orElse("") + "." + context.getDisplayName();
      String summary = new Findings.State(url).show(test);
      System.err.print("log of the Kafka broker:\n" + Findings.brief(kafka.log() + "\n") + summary);
      Findings.pauseIfAsked(url == null ? List.of() : List.of(url), cause);
    }

    @Override
    public void close() {
      context.getExecutionException().ifPresent(this::print);
    }
  }

  WeirExtension() {}

  /** Gives a constructor the broker of its test. Before 5.12, JUnit passes the class's context. */
  @Override
  public ExtensionContextScope getTestInstantiationExtensionContextScope(ExtensionContext root) {
    return ExtensionContextScope.TEST_METHOD;
  }

  @Override
  public void beforeAll(ExtensionContext context) {
    WeirTest options = options(annotated(context).orElseThrow());
    if (options.reuse()
        || !options.reset()
        || options.resetAllMembers()
        || System.getenv("WEIR_ADDRESSES") != null
        || lineage(context).flatMap(c -> c.getTestClass().stream()).anyMatch(WeirExtension::usesSpring)
        || getsBrokerAfterTests(context.getRequiredTestClass())) {
      broker(context);
    }
  }

  private static boolean usesSpring(Class<?> type) {
    Stream<Class<?>> declared =
        AnnotationSupport.findRepeatableAnnotations(type, ExtendWith.class).stream().flatMap(e -> Stream.of(e.value()));
    Stream<Class<?>> registered =
        AnnotationSupport.findAnnotatedFields(type, RegisterExtension.class).stream().map(Field::getType);
    return Stream.concat(declared, registered)
        .flatMap(extension -> Stream.<Class<?>>iterate(extension, c -> c != null, Class::getSuperclass))
        .anyMatch(extension -> extension.getName().equals(SPRING));
  }

  /** Finds the injections that would mark the class only when its tests have already run. */
  private static boolean getsBrokerAfterTests(Class<?> type) {
    return ReflectionSupport.findMethods(type, WeirExtension::runsAfterTests, HierarchyTraversalMode.TOP_DOWN).stream()
        .anyMatch(method -> List.of(method.getParameterTypes()).contains(Weir.class));
  }

  private static boolean runsAfterTests(Method method) {
    return AnnotationSupport.isAnnotated(method, AfterAll.class)
        || Stream.of(method.getAnnotations()) // by name, because JUnit has it only from 5.13 on
            .anyMatch(a -> a.annotationType().getSimpleName().equals("AfterParameterizedClassInvocation"));
  }

  @Override
  public void beforeEach(ExtensionContext context) {
    Weir kafka = broker(context);
    if (!shares(context)) {
      store(context).put(Fault.class, List.of());
      return;
    }
    if (context.getExecutionMode() == ExecutionMode.CONCURRENT) {
      return; // other tests are using the broker, so its faults are checked after the class
    }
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
    context.getExecutionException().ifPresent(e -> report(context).ifPresent(report -> report.print(e)));
  }

  /** Returns the context's report if its broker runs. From then on, a failure of the context prints it. */
  private static Optional<Report> report(ExtensionContext context) {
    return Optional.ofNullable(store(scope(context)).get(Running.class, Running.class))
        .map(r -> store(context).getOrComputeIfAbsent(Report.class, key -> new Report(context, r.kafka), Report.class));
  }

  /** No context holds the exception of a dynamic test. */
  @Override
  public void interceptDynamicTest(Invocation<Void> test, DynamicTestInvocationContext call, ExtensionContext context)
      throws Throwable {
    proceed(test, report(context).orElse(null));
  }

  /** Before 5.12, a constructor gets the context of its class, which does not hold its exception. */
  @Override
  public <T> T interceptTestClassConstructor(
      Invocation<T> constructor, ReflectiveInvocationContext<Constructor<T>> call, ExtensionContext context)
      throws Throwable {
    return proceed(constructor, store(context).get(Report.class, Report.class));
  }

  private static <T> T proceed(Invocation<T> invocation, Report report) throws Throwable {
    try {
      return invocation.proceed();
    } catch (Throwable e) {
      if (report != null) {
        report.print(e);
      }
      throw e;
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

  /** Starts the broker at its first use: a constructor runs before beforeAll or beforeEach. */
  private static Weir broker(ExtensionContext context) {
    WeirTest options = options(owner(context));
    store(scope(context)).getOrComputeIfAbsent(Running.class, key -> new Running(options), Running.class);
    return report(context).orElseThrow().kafka;
  }

  /** Returns the context that stores the broker. Outside a test, it marks the class as sharing. */
  private static ExtensionContext scope(ExtensionContext context) {
    Optional<ExtensionContext> test = lineage(context).filter(WeirExtension::isTest).findFirst();
    if (test.isPresent()) {
      return shares(test.get()) ? owner(context) : test.get();
    }
    marks(lineage(context).filter(c -> c.getTestMethod().isEmpty()).findFirst().orElseThrow()).put(SHARES, true);
    return owner(context);
  }

  /** A template's own context, in which factories of arguments run, is the parent of its tests. */
  private static boolean isTest(ExtensionContext context) {
    return context.getTestMethod().isPresent()
        && (!AnnotationSupport.isAnnotated(context.getTestMethod(), TestTemplate.class)
            || context.getParent().flatMap(ExtensionContext::getTestMethod).isPresent());
  }

  private static boolean shares(ExtensionContext test) {
    boolean isMarked = marks(test).get(SHARES) != null;
    return store(test).getOrComputeIfAbsent(SHARES, key -> isMarked, Boolean.class);
  }

  private static Weir open(WeirTest options) {
    if (System.getenv("WEIR_ADDRESSES") != null) {
      Weir kafka = Weir.connect();
      requireOfWeirRun(kafka, options);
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

  /** Fails if {@code weir run} has started the broker without the test's options. */
  private static void requireOfWeirRun(Weir kafka, WeirTest options) {
    String given = kafka.address("run_flags");
    if (given == null) {
      return;
    }
    if (options.inheritEnv()) {
      throw new WeirException(
          "@WeirTest has inheritEnv, but the broker of weir run inherits no variables."
              + " Run this test without weir run, or use settings instead");
    }
    List<String> missing = new ArrayList<>();
    missing.add("--nodes=" + options.nodes());
    missing.add("--emulate=" + options.emulate());
    missing.add("--secure=" + options.secure());
    missing.removeAll(List.of("--nodes=1", "--emulate=", "--secure="));
    if (!options.fixtures().isEmpty()) {
      try {
        missing.add("--fixtures=" + Path.of(options.fixtures()).toRealPath());
      } catch (IOException e) {
        throw new WeirException("cannot read the fixtures: " + e);
      }
    }
    Stream.of(options.settings()).forEach(setting -> missing.add("--set=" + setting));
    missing.removeAll(List.of(given.split("\n")));
    if (!missing.isEmpty()) {
      throw new WeirException(
          "@WeirTest has options that the broker of weir run lacks. Run this test without weir run,"
              + " or give weir run these flags: "
              + String.join(" ", missing));
    }
  }

  /** Returns a store that does not inherit the values of enclosing contexts. */
  private static Store store(ExtensionContext context) {
    return context.getStore(Namespace.create(WeirExtension.class, context.getUniqueId()));
  }

  /** Returns a store that inherits the values of the enclosing contexts with the same owner. */
  private static Store marks(ExtensionContext context) {
    return context.getStore(Namespace.create(WeirTest.class, owner(context).getUniqueId()));
  }

  /** Returns the class whose broker options apply: the annotated one or an enclosing one. */
  private static ExtensionContext owner(ExtensionContext context) {
    ExtensionContext annotated = annotated(context).orElseThrow();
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
    return lineage(context).filter(c -> options(c) != null).findFirst();
  }

  /** Returns a context and those that enclose it, from the inside out. */
  private static Stream<ExtensionContext> lineage(ExtensionContext context) {
    return Stream.iterate(context, c -> c != null, c -> c.getParent().orElse(null));
  }

  /** Returns the annotation of the context's own class, or null. */
  private static WeirTest options(ExtensionContext context) {
    return AnnotationSupport.findAnnotation(context.getElement(), WeirTest.class).orElse(null);
  }
}
