package weir.testing.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.HashSet;
import java.util.Set;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.RepetitionInfo;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.springframework.context.annotation.Configuration;
import org.springframework.test.context.ContextConfiguration;
import org.springframework.test.context.junit.jupiter.SpringExtension;
import org.springframework.test.context.junit.jupiter.SpringJUnitConfig;
import weir.testing.Weir;
import weir.testing.WeirTest;

/** A Spring context outlives a test, so its broker must too. These tests run on JUnit 6. */
class SharingTest {
  @Configuration
  static class Application {}

  @WeirTest
  @TestInstance(TestInstance.Lifecycle.PER_CLASS)
  abstract static class Shares {
    private final Set<Weir> seen = new HashSet<>();

    int brokersAfter(int tests) {
      return 1;
    }

    @RepeatedTest(2)
    void test(Weir kafka, RepetitionInfo repetition) {
      kafka.createTopic("orders", 1); // fails without a reset
      seen.add(kafka);
      assertEquals(brokersAfter(repetition.getCurrentRepetition()), seen.size());
    }
  }

  @Nested
  class WithoutSpring extends Shares {
    @Override
    int brokersAfter(int tests) {
      return tests;
    }
  }

  @Nested
  @SpringJUnitConfig(Application.class)
  class MetaAnnotation extends Shares {}

  @Nested
  @ContextConfiguration(classes = Application.class)
  class Field extends Shares {
    @RegisterExtension static final SpringExtension SPRING = new SpringExtension();
  }

  @Nested
  @ExtendWith(SpringExtension.class)
  @ContextConfiguration(classes = Application.class)
  class Enclosing {
    @Nested
    class Inner extends Shares {}
  }
}
