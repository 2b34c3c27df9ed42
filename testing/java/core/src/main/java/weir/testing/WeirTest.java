package weir.testing;

import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Gives each test a new Kafka broker. Constructors and methods can have a parameter of type {@link
 * Weir}.
 *
 * <p>The tests of a class share one broker instead with {@link #reuse}, {@link #resetAllMembers} or
 * {@code reset = false}, with {@code WEIR_ADDRESSES}, with a Spring context, and if JUnit injects
 * the broker outside a test, as into a method with {@code @BeforeAll}. A nested class shares with
 * its enclosing class, unless its own annotation asks for other broker options.
 */
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@Inherited
@ExtendWith(WeirExtension.class)
public @interface WeirTest {
  /** A folder with the topics and records that the broker begins with. */
  String fixtures() default "";

  /** The release of Kafka to behave like, such as {@code 2.8}. */
  String emulate() default "";

  /** The number of brokers, which form a cluster. */
  int nodes() default 1;

  /** The settings of the broker, such as {@code num.partitions=3}. */
  String[] settings() default {};

  /** What clients must use: {@code sasl}, {@code tls} or {@code both}. */
  String secure() default "";

  /** Whether the broker reads settings from the variables {@code KAFKA_*} and {@code WEIR_*}. */
  boolean inheritEnv() default false;

  /**
   * Whether the tests of the class share one broker, which is reset before each. Choose true if the
   * application keeps the broker's address between tests.
   */
  boolean reuse() default false;

  /** Like {@link #reuse}, and the reset also removes group members that are still connected. */
  boolean resetAllMembers() default false;

  /**
   * Whether each test begins without the topics and records of others. With false, the tests share
   * one broker; choose that if a method with {@code @BeforeAll} creates topics. A shared broker is
   * never reset if the tests of the class run concurrently.
   */
  boolean reset() default true;
}
