package weir.testing;

import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Gives a test class a Kafka broker. Its methods can have a parameter of type {@link Weir}.
 *
 * <p>Each class has a broker of its own, so classes can run at the same time. A nested class
 * uses the broker of its enclosing class, unless its own annotation asks for other broker options.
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

  /** Whether the reset also removes group members that are still connected. */
  boolean resetAllMembers() default false;

  /**
   * Whether the broker loses all topics and records before each test. It never does so if the tests
   * of the class run at the same time. Choose false if a method with {@code @BeforeAll} creates
   * topics.
   */
  boolean reset() default true;
}
